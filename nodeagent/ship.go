package nodeagent

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/spool"
)

// Limits of a batch of events.
const (
	batchEvents = 500
	batchBytes  = 256 << 10
)

const (
	// batchPause is the minimum time between two batches of an attempt, so that new lines are
	// sent together.
	batchPause = 2 * time.Millisecond
	// syncEvery is how often a growing spool is synced to disk. This only matters for power
	// cuts: nothing is lost when the agent is killed.
	syncEvery = time.Second
	// watchedPoll is how often a spool is read even if inotify watches it.
	watchedPoll = time.Second
	// lastLinesTime is how long the output of a cancelled attempt is sent after its process has ended.
	lastLinesTime = 10 * time.Second
)

// shipper sends one attempt's lines in order. Events stay in the batch until they are
// acknowledged.
type shipper struct {
	cp     ControlPlane
	fence  uint64
	log    *slog.Logger
	ship   *shipped
	reader *spool.Reader
	source spool.Source
	stale  func() // called when the control plane has given up on the attempt

	batch    []api.Event
	sizes    []int            // JSON sizes of the events in batch
	after    []spool.Position // position after each event in batch
	bytes    int
	held     uint64 // the server has all lines before this one
	limit    int    // maximum events per call; small while looking for a refused one
	archived bool   // from the last acknowledgment
	heard    time.Time
}

func (r *runner) newShipper(reader *spool.Reader) *shipper {
	return &shipper{cp: r.a.cp, fence: r.as.Fence, log: r.log, ship: r.ship, reader: reader, limit: batchEvents,
		stale: func() { r.stop(reasonStale) }, source: r.a.sourceOf(r.as)}
}

func (a *Agent) sourceOf(as api.Assignment) spool.Source {
	return spool.Source{JobID: as.JobID, Stage: as.Stage.Name, Attempt: as.Attempt, Fence: as.Fence, NodeID: a.id.NodeID, Now: time.Now}
}

// shipEvents sends the attempt's lines until ended is closed and all lines are acknowledged. It
// keeps retrying while the control plane is unreachable. While nothing is printed, it regularly
// checks that the control plane still has the acknowledged lines.
//
// A stage can print more in seconds than can be sent in hours. So a cancelled attempt does not wait for
// all its lines; they stay in its kept spool.
func (r *runner) shipEvents(ctx context.Context, ended <-chan struct{}) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var unreachable atomic.Bool
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel(nil)
	waiting.Go(func() {
		for _, c := range []<-chan struct{}{ended, r.cancelled} {
			select {
			case <-c:
			case <-ctx.Done():
			}
		}
		// Without a control plane nothing can be reported either, and a last checkpoint may be in the rest.
		for away := true; away; {
			away = unreachable.Load()
			if wait.Sleep(ctx, min(lastLinesTime, r.a.cfg.StopGrace)) != nil {
				return
			}
			away = away || unreachable.Load()
		}
		cancel(errBacklog)
	})
	err := r.sendLines(ctx, ended, &unreachable)
	if err != nil && errors.Is(context.Cause(ctx), errBacklog) {
		r.log.Warn("reporting a cancelled attempt before all of its output is sent")
		r.setLines(max(r.ship.position().Seq, 1) - 1)
		return nil
	}
	return err
}

var errBacklog = errors.New("nodeagent: the attempt was cancelled with too much output left to send")

// sendLines does the work of shipEvents. It sets unreachable while the control plane accepts nothing.
func (r *runner) sendLines(ctx context.Context, ended <-chan struct{}, unreachable *atomic.Bool) error {
	reader, err := spool.Open(ctx, r.p.events(), r.ship.position(), r.ship.base())
	if err != nil {
		return err
	}
	var syncing sync.WaitGroup
	over := make(chan struct{})
	defer func() {
		close(over)
		syncing.Wait()
		_ = reader.Close()
		if err := r.ship.flush(); err != nil {
			r.log.Warn("cannot save the position in the spool", "error", err)
		}
	}()
	syncing.Go(func() { r.syncSpool(reader, over) })
	poll := r.a.cfg.FlushInterval
	var grew <-chan struct{}
	if r.a.cfg.PollSpools {
		r.log.Debug("polling the spool", "reason", "PollSpools is set")
	} else if watch, err := spool.NewWatch(r.p.events()); err == nil {
		defer watch.Close()
		grew, poll = watch.Grew(), max(poll, watchedPoll)
	} else {
		r.log.Debug("polling the spool", "error", err)
	}
	s := r.newShipper(reader)
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	failures := 0
	for {
		over := closed(ended) // check before reading: then nothing is added after the last read
		if err := s.fill(over); err != nil {
			return err
		}
		if len(s.batch) == 0 {
			if over {
				r.setLines(s.reader.Position().Seq - 1)
				return nil
			}
			if s.heard.IsZero() {
				s.heard = time.Now()
			}
			if time.Since(s.heard) >= r.a.cfg.ProbeInterval {
				s.probe(ctx)
			}
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-ended:
			case <-grew:
			case <-ticker.C:
			}
			continue
		}
		sent := time.Now()
		progress := s.send(ctx)
		unreachable.Store(!progress)
		if progress {
			failures = 0
			s.dropOverLimit(r.a.cfg.SpoolBytes)
			if len(s.batch) == 0 && !over {
				_ = wait.Sleep(ctx, batchPause-time.Since(sent))
			}
			continue
		}
		s.dropOverLimit(r.a.cfg.SpoolBytes)
		if wait.Sleep(ctx, r.a.backoff(failures)) != nil {
			return context.Cause(ctx)
		}
		failures++
	}
}

// syncSpool regularly syncs the stage's output to disk.
func (r *runner) syncSpool(reader *spool.Reader, over <-chan struct{}) {
	tick := time.NewTicker(syncEvery)
	defer tick.Stop()
	var synced int64
	for {
		select {
		case <-over:
			return
		case <-tick.C:
		}
		size, err := reader.Size()
		if err != nil || size == synced {
			continue
		}
		if err := reader.Sync(); err != nil {
			r.log.Warn("cannot sync the spool to disk", "error", err)
			continue
		}
		synced = size
	}
}

// dropOverLimit drops the oldest lines of a spool that exceeds its limit, even if they are not
// acknowledged. A gap event replaces them.
func (s *shipper) dropOverLimit(most int64) {
	live, err := s.reader.Live()
	if err != nil || live <= most {
		return
	}
	base, err := s.reader.Over(most - most/4) // leave room, so that the next line does not exceed it again
	if err == nil {
		err = s.ship.dropped(base)
	}
	if err == nil {
		err = s.reader.Drop(base)
	}
	if err != nil {
		s.log.Warn("cannot shorten a spool that exceeds its limit", "bytes", live, "limit", most, "error", err)
		return
	}
	lost := uint64(0)
	if next := max(s.held, 1); base.Seq > next {
		lost = base.Seq - next
	}
	s.log.Warn("the spool exceeded its limit; dropped its oldest lines", "limit", most, "lines", base.Seq-1, "not_delivered", lost)
}

// fill reads lines into the batch. A checkpoint is queued as soon as its event is read.
func (s *shipper) fill(ended bool) error {
	for len(s.batch) < s.limit && s.bytes < batchBytes {
		line, ok, err := s.reader.Next(ended)
		if err != nil || !ok {
			return err
		}
		ev := s.source.Event(line)
		if ev.Checkpoint != "" {
			var also struct {
				Keep string `json:"keep_checkpoint"`
			}
			_ = json.Unmarshal(ev.Fields, &also) // other fields do not matter
			s.ship.announce(ev.Checkpoint, also.Keep)
		}
		if line.Seq < s.held {
			continue
		}
		data, err := json.Marshal(ev)
		if err != nil {
			return err
		}
		s.batch, s.after, s.sizes, s.bytes = append(s.batch, ev), append(s.after, line.Next), append(s.sizes, len(data)+1), s.bytes+len(data)+1
	}
	return nil
}

// firstSeq returns the number of a batch's first line.
func firstSeq(batch []api.Event) uint64 {
	if g := batch[0].Gap; g != nil {
		return g.From
	}
	return batch[0].SourceSeq
}

// send sends as much of the batch as fits into one call. It reports whether there was progress.
func (s *shipper) send(ctx context.Context) bool {
	n := s.fitting()
	ack, err := s.cp.AppendEvents(ctx, s.fence, api.EventBatch{FirstSeq: firstSeq(s.batch), Events: s.batch[:n]})
	switch {
	case isStale(err):
		s.stale()
		return false
	case isRefused(err) && n > 1:
		s.limit = max(1, n/2)
		return true
	case isRefused(err):
		// One line must not block all that follow.
		s.log.Warn("the control plane refused an event", "seq", s.batch[0].SourceSeq, "error", err)
		old := s.batch[0]
		if old.ErrorCode == "EVENT_REFUSED" {
			return false
		}
		s.batch[0] = api.Event{
			JobID: old.JobID, Timestamp: old.Timestamp, Type: api.EventGap, Level: api.LevelWarn,
			Stage: old.Stage, Attempt: old.Attempt, Fence: old.Fence, NodeID: old.NodeID,
			SourceSeq: old.SourceSeq, Gap: old.Gap, ErrorCode: "EVENT_REFUSED", Message: "the control plane refused this line of the stage's output",
		}
		return true
	case err != nil && ack.NextSeq == 0:
		return false
	}
	s.limit = min(batchEvents, s.limit*2)
	s.heard, s.archived = time.Now(), ack.Archived
	return s.acknowledged(ack.NextSeq) && err == nil
}

// probe asks which lines the control plane has and goes back to the first one that it lost.
// This happens after a change of leader, or if the event store comes back empty. It reports
// whether the control plane responded.
func (s *shipper) probe(ctx context.Context) bool {
	at := s.reader.Position().Seq
	ack, err := s.cp.AppendEvents(ctx, s.fence, api.EventBatch{FirstSeq: at, Events: []api.Event{}})
	if isStale(err) {
		s.stale()
		return false
	}
	s.heard = time.Now() // also after a failure, so that the next probe waits
	if err != nil && ack.NextSeq == 0 {
		return false
	}
	s.archived = ack.Archived
	if ack.NextSeq > 0 && ack.NextSeq < at {
		s.log.Info("the control plane lost lines; sending them again", "from", ack.NextSeq, "to", at-1)
		s.held = ack.NextSeq
		if err := s.reader.Seek(ack.NextSeq); err != nil {
			s.log.Error("cannot reread the spool", "error", err)
			return false
		}
	}
	return true
}

// fitting returns how many events of the batch fit into one call.
func (s *shipper) fitting() int {
	bytes, n := 0, 0
	for n < min(len(s.batch), s.limit) {
		if bytes += s.sizes[n]; n > 0 && bytes > batchBytes {
			break
		}
		n++
	}
	return n
}

// acknowledged moves to the next line that the server needs. It reports whether the position
// has changed.
func (s *shipper) acknowledged(next uint64) bool {
	first := firstSeq(s.batch)
	if next == first || next == 0 {
		return false
	}
	s.held = next
	if next < first {
		// The server lost lines that it had. They are still in the spool.
		if err := s.reader.Seek(next); err != nil {
			s.log.Error("cannot reread the spool", "error", err)
			return false
		}
		s.drop(len(s.batch))
		return true
	}
	n := 0
	for n < len(s.batch) && s.batch[n].SourceSeq < next {
		n++
	}
	if n > 0 {
		_ = failpoint.At(failpoint.AfterLinesAcknowledged)
		if err := s.ship.acked(s.after[n-1]); err != nil {
			s.log.Warn("cannot save the position in the spool", "error", err)
		}
	}
	s.drop(n)
	return true
}

// drop removes the first n events from the batch.
func (s *shipper) drop(n int) {
	for _, size := range s.sizes[:n] {
		s.bytes -= size
	}
	s.batch = append([]api.Event(nil), s.batch[n:]...)
	s.after = append([]spool.Position(nil), s.after[n:]...)
	s.sizes = append([]int(nil), s.sizes[n:]...)
}
