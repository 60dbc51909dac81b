package mesh

import (
	"bytes"
	"context"
	"crypto/rand"
	"runtime/pprof"
	"time"
)

// goroutines identifies the goroutines of one memberlist by a profiler label, which a goroutine
// passes on to those that it starts.
//
// memberlist's Shutdown neither cancels nor waits for a probe or a state exchange that is in
// progress, and nothing in its API tells when they have ended.
type goroutines struct{ label string }

// trackGoroutines calls start and returns the goroutines that descend from it.
func trackGoroutines(start func()) goroutines {
	g := goroutines{label: rand.Text()}
	done := make(chan struct{})
	// On another goroutine, so that the caller keeps its own labels.
	go pprof.Do(context.Background(), pprof.Labels("gossip", g.label), func(context.Context) {
		defer close(done)
		start()
	})
	<-done
	return g
}

// wait returns when all of the goroutines have ended. That is usually at once. The probe of a
// member that does not respond takes a second, or up to eight after many failed probes. Each
// look stops the whole process for a moment, so the pauses grow quickly.
func (g goroutines) wait() {
	for pause := time.Millisecond; g.running(); pause = min(4*pause, 500*time.Millisecond) {
		time.Sleep(pause)
	}
}

func (g goroutines) running() bool {
	var profile bytes.Buffer
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // writing to a buffer cannot fail
	return bytes.Contains(profile.Bytes(), []byte(g.label))
}
