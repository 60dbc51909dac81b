package weights

import (
	"os"
	"unsafe"
)

const hugePage = 2 << 20

// Release returns the memory of one tensor's pages to the system. The tensor's data
// stays valid and is read from the file again when needed. Use Release in a pass over a
// file that should not fill the memory.
func (f *File) Release(name string) {
	e, ok := f.byName[name]
	if !ok || len(e.data) == 0 {
		return
	}
	for _, s := range f.shards {
		start := uintptr(unsafe.Pointer(&s.image[0]))
		at := uintptr(unsafe.Pointer(&e.data[0]))
		if at < start || at >= start+uintptr(len(s.image)) {
			continue
		}
		page := uintptr(os.Getpagesize())
		// Each access maps up to a huge page around it, which may include parts of
		// neighbors that were already released. Release those parts too.
		from := (at - start - min(at-start, hugePage)) / page * page
		to := min(at-start+uintptr(len(e.data))+hugePage, uintptr(len(s.image)))
		dropPages(s.image[from:to])
		return
	}
}
