package spool

import (
	"fmt"
	"os"
	"syscall"
)

// Size returns the size of the file.
func (r *Reader) Size() (int64, error) {
	info, err := r.f.Stat()
	if err != nil {
		return 0, fmt.Errorf("spool: %w", err)
	}
	return info.Size(), nil
}

// Live returns how many bytes of the file were not dropped.
func (r *Reader) Live() (int64, error) {
	size, err := r.Size()
	return size - r.base.Offset, err
}

// Over returns the position where the file must start to have at most keep bytes left. It is
// always the start of a line. If the file is small enough, it is the current start.
func (r *Reader) Over(keep int64) (Position, error) {
	live, err := r.Live()
	if err != nil || live <= keep {
		return r.base, err
	}
	want := r.base.Offset + live - keep
	at := r.next // if all known positions are too early, use the last one
	for i, m := range r.mark {
		if m.Offset >= want {
			return m, nil
		}
		if i == len(r.mark)-1 && m.Offset > at.Offset {
			at = m
		}
	}
	if at.Offset >= want {
		return at, nil
	}
	ahead, err := Open(r.ctx, r.path, at, r.base)
	if err != nil {
		return r.base, err
	}
	defer ahead.Close()
	for ahead.next.Offset < want {
		if _, ok, err := ahead.Next(false); err != nil || !ok {
			return ahead.next, err
		}
	}
	return ahead.next, nil
}

// Drop frees the disk space before a position. The caller must have saved base first, because
// without it all lines would be numbered differently.
func (r *Reader) Drop(base Position) error {
	if base.Offset <= r.base.Offset {
		return nil
	}
	r.base = base
	for len(r.mark) > 0 && r.mark[0].Offset < base.Offset {
		r.mark = r.mark[1:]
	}
	w, err := os.OpenFile(r.path, os.O_RDWR|syscall.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	defer w.Close()
	if err := punch(w, base.Offset); err != nil {
		return fmt.Errorf("spool: free %d bytes of %s: %w", base.Offset, r.path, err)
	}
	return nil
}
