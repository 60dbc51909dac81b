package progress_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
)

func TestProgressIsReportedTwiceASecond(t *testing.T) {
	now := time.Unix(1000, 0)
	clock := func() time.Time { return now }
	var out bytes.Buffer
	r := progress.New(contract.NewEmitter(&out, "TestAgent", clock), "rows", 1000, clock)
	for done := int64(0); done < 1000; done += 10 {
		now = now.Add(20 * time.Millisecond)
		r.At(done)
	}
	if took := r.End(1000); took != 2 {
		t.Errorf("took %v seconds, want 2", took)
	}
	var got []contract.Progress
	for _, e := range events(t, &out) {
		got = append(got, *e.Progress)
	}
	if len(got) != 5 {
		t.Fatalf("%d events in two seconds, want 4 and the last", len(got))
	}
	if eta := got[1].ETASeconds; eta < 0.9 || eta > 1.1 {
		t.Errorf("after half of the rows %v seconds are left, want about 1", eta)
	}
	if last := got[4]; last.Done != 1000 || last.Total != 1000 || last.ETASeconds != 0 {
		t.Errorf("the end is %+v", last)
	}
}

func events(t *testing.T, out *bytes.Buffer) (list []contract.Event) {
	t.Helper()
	for d := json.NewDecoder(out); d.More(); {
		var e contract.Event
		if err := d.Decode(&e); err != nil {
			t.Fatal(err)
		}
		list = append(list, e)
	}
	return list
}

// A step of a large model can take minutes.
func TestALongStepIsReportedWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		r := progress.NewLong(contract.NewEmitter(&out, "TestAgent", time.Now), "steps", 40, 50, time.Now)
		stop := r.Steady()
		time.Sleep(6 * time.Second)
		r.Within(40, 0.25)
		time.Sleep(6 * time.Second)
		stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		got := events(t, &out)
		if len(got) != 2 {
			t.Fatalf("%d events, want 2", len(got))
		}
		if p := got[0].Progress; p.Done != 40 || p.Total != 50 || p.ETASeconds != 0 {
			t.Errorf("after 5 s: %+v", p)
		}
		if p := got[1].Progress; p.Done != 40 || p.ETASeconds != 390 { // 10 s for a quarter of a step, 9.75 steps left
			t.Errorf("after 10 s: %+v", p)
		}
	})
}

func TestUnmeasurableWorkIsNamedEveryFewSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		emit := contract.NewEmitter(&out, "TestAgent", time.Now)
		progress.During(emit, "loading")() // done at once
		stop := progress.During(emit, "loading the base model")
		time.Sleep(11 * time.Second)
		stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		got := events(t, &out)
		if len(got) != 2 || !strings.Contains(got[0].Message, "loading the base model: 5 s") {
			t.Errorf("got %+v", got)
		}
	})
}
