package live

import (
	lru "container/list"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/api"
)

// chunk is a run of encoded events. All viewers at the same position of a stream share it.
type chunk struct {
	data []byte
	last uint64 // number of the last event; 0 if the chunk is empty
}

// chunkKey identifies a chunk: the events it starts after, and their encoding.
type chunkKey struct {
	job, generation, filter string
	after                   uint64
	lines                   bool
}

// maxCachedBytes limits the size of a chunkCache.
const maxCachedBytes = 32 << 20

// chunkCache keeps recently used chunks. An event that ten thousand viewers wait for is read
// and encoded only once.
type chunkCache struct {
	mu     sync.Mutex
	byKey  map[chunkKey]*lru.Element // values are *cachedChunk
	recent *lru.List                 // most recently used first
	bytes  int
}

type cachedChunk struct {
	key   chunkKey
	ready chan struct{} // closed once chunk and err are set
	chunk chunk
	err   error
	size  int // included in chunkCache.bytes
}

func newChunkCache() *chunkCache {
	return &chunkCache{byKey: map[chunkKey]*lru.Element{}, recent: lru.New()}
}

// get returns a chunk from the cache, or calls produce to make it. Concurrent callers wait for
// the same call of produce, until their own ctx ends. Empty chunks and errors are not cached.
func (f *chunkCache) get(ctx context.Context, key chunkKey, produce func() (chunk, error)) (chunk, error) {
	f.mu.Lock()
	e := f.byKey[key]
	first := e == nil
	if first {
		e = f.recent.PushFront(&cachedChunk{key: key, ready: make(chan struct{})})
		f.byKey[key] = e
	} else {
		f.recent.MoveToFront(e)
	}
	v := e.Value.(*cachedChunk)
	f.mu.Unlock()
	if !first {
		select {
		case <-v.ready:
			return v.chunk, v.err
		case <-ctx.Done():
			return chunk{}, ctx.Err()
		}
	}
	func() {
		defer close(v.ready) // even if produce panics
		v.chunk, v.err = produce()
	}()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byKey[key] == e {
		if v.err != nil || v.chunk.last == 0 {
			f.dropLocked(e)
		} else {
			v.size = len(v.chunk.data) + 256
			f.bytes += v.size
		}
	}
	for last := f.recent.Back(); f.bytes > maxCachedBytes && last != nil; last = f.recent.Back() {
		f.dropLocked(last)
	}
	return v.chunk, v.err
}

func (f *chunkCache) dropLocked(e *lru.Element) {
	v := e.Value.(*cachedChunk)
	f.bytes -= v.size
	delete(f.byKey, v.key)
	f.recent.Remove(e)
}

// nextChunk returns the events after the viewer's position, or an empty chunk if there are none yet.
func (h *Hub) nextChunk(ctx context.Context, q streamRequest) (chunk, error) {
	// The first viewer reads for all that wait at this position: if it disconnects, the read must go on.
	shared := context.WithoutCancel(ctx)
	return h.chunks.get(ctx, chunkKey{q.job, q.generation, q.filters, q.after, q.lines}, func() (chunk, error) {
		list, err := h.c.Events.Read(shared, q.job, q.after, batchSize)
		if err != nil || len(list) == 0 {
			return chunk{}, err
		}
		if now, err := h.c.Events.Generation(shared, q.job); err != nil || now != q.generation {
			return chunk{}, err // the events may have other numbers, which the viewer finds out next
		}
		return encodeChunk(list, q)
	})
}

func encodeChunk(list []api.Event, q streamRequest) (chunk, error) {
	out := chunk{last: list[len(list)-1].Seq}
	id := func(seq uint64) string { return strings.TrimSuffix(strconv.FormatUint(seq, 10)+"."+q.generation, ".") }
	for _, e := range list {
		if !q.wants(e) {
			continue
		}
		data, err := json.Marshal(e)
		if err != nil {
			return out, fmt.Errorf("live: encode event %d: %w", e.Seq, err)
		}
		out.data = q.frame(out.data, id(e.Seq), data)
	}
	if len(out.data) == 0 && !q.lines {
		// The filters removed all events. Send only the id, so that a viewer that reconnects
		// does not start before them again. An id without data is not an event.
		out.data = fmt.Appendf(nil, "id: %s\n\n", id(out.last))
	}
	return out, nil
}
