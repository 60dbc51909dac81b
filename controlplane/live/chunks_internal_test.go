package live

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A client that waits for a chunk that another client reads from a slow event store can give
// up, and the others still get the chunk.
func TestAReaderCanStopWaitingForASharedChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, key := newChunkCache(), chunkKey{job: "j"}
		slow := func() (chunk, error) {
			time.Sleep(time.Minute)
			return chunk{data: []byte("x"), last: 1}, nil
		}
		never := func() (chunk, error) {
			t.Error("a chunk is produced twice")
			return chunk{}, nil
		}
		got := make(chan chunk, 2)
		go func() { c, _ := f.get(t.Context(), key, slow); got <- c }()
		synctest.Wait()
		go func() { c, _ := f.get(t.Context(), key, never); got <- c }()
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := f.get(impatient, key, never); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("left after %s with %v", time.Since(began), err)
		}
		for range 2 {
			if c := <-got; c.last != 1 {
				t.Errorf("a patient reader got %+v", c)
			}
		}
	})
}
