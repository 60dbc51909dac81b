package reader

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func asker(name string) Asker {
	workspace, person, _ := strings.Cut(name, "/")
	return Asker{workspace, person}
}

func (t *ticket) runs() bool {
	select {
	case <-t.admitted:
		return true
	default:
		return false
	}
}

func TestNobodyGetsAllPlaces(t *testing.T) {
	for _, c := range []struct {
		places     int
		asks, want string
	}{
		{4, "a/ann a/ann a/ann a/bob a/cay b/dan c/eve d/fay", "a/ann a/bob b/dan c/eve"},
		{4, "a/ann b/ann c/ann d/ann e/bob", "a/ann b/ann e/bob"},
		{4, "a/ann a/bob b/cay b/dan c/eve", "a/ann a/bob b/cay c/eve"},
		{2, "a/ann a/bob b/ann b/cay", "a/ann b/cay"},
	} {
		q := newQueue(c.places)
		var got []string
		for name := range strings.FieldsSeq(c.asks) {
			if ticket, _ := q.join(asker(name)); ticket.runs() {
				got = append(got, name)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%d places for %s: %s run, want %s", c.places, c.asks, got, c.want)
		}
	}
}

func TestThoseWhoWaitTakeTurns(t *testing.T) {
	q, names := newQueue(1), strings.Fields("a/ann a/ann a/ann a/bob b/cay b/cay")
	var tickets []*ticket
	for _, name := range names {
		ticket, _ := q.join(asker(name))
		tickets = append(tickets, ticket)
	}
	var got []string
	for range names {
		for i, ticket := range tickets {
			if ticket != nil && ticket.runs() {
				got, tickets[i] = append(got, names[i]), nil
				q.leave(asker(names[i]), ticket)
				break
			}
		}
	}
	if want := "a/ann b/cay a/bob b/cay a/ann a/ann"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if q.free != 1 || len(q.people)+len(q.workspaces)+len(q.waiting) > 0 {
		t.Errorf("the queue is not empty: %+v", q)
	}
}

func TestAFullQueueStillAcceptsAnotherWorkspace(t *testing.T) {
	q := newQueue(0)
	accepted := func(who func(i int) Asker) (n int) {
		for i := range 2 * waitingInAll {
			if _, err := q.join(who(i)); err == nil {
				n++
			}
		}
		return n
	}
	person := accepted(func(int) Asker { return asker("a/ann") })
	workspace := accepted(func(i int) Asker { return Asker{"b", fmt.Sprint("b", i)} })
	accepted(func(i int) Asker { return Asker{fmt.Sprint(i % 20), fmt.Sprint(i)} })
	if person != waitingPerPerson || workspace != waitingPerWorkspace || len(q.waiting) != waitingInAll {
		t.Errorf("%d of a person, %d of a workspace, %d in all", person, workspace, len(q.waiting))
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := q.enter(gone, asker("new/zoe")); !errors.Is(err, context.Canceled) || len(q.waiting) != waitingInAll {
		t.Errorf("%v, %d wait", err, len(q.waiting))
	}
}
