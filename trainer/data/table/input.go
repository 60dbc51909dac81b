package table

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"strconv"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/transform"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Encodings that the package converts to UTF-8.
const (
	UTF16       = "utf-16"
	Windows1252 = "windows-1252"
)

// zstdMemory limits the memory for the window of a zstd file. `zstd --long` uses 128 MiB.
const zstdMemory = 128 << 20

// input is a file without its compression and in UTF-8.
type input struct {
	file      io.Reader // as given to Open
	text      io.Reader
	read      int64 // bytes read from file
	converted bool  // text is not the same as file
	format    Format
	release   []func()
}

func (in *input) close() error {
	for _, f := range in.release {
		f()
	}
	in.release = nil
	return nil
}

// Read counts the bytes read from the file.
func (in *input) Read(p []byte) (int, error) {
	n, err := in.file.Read(p)
	in.read += int64(n)
	return n, err
}

// unwrap detects compression, Parquet and UTF-16 from the first bytes of a file.
func unwrap(r io.Reader, o Options) (*input, error) {
	in := &input{file: r}
	head := bufio.NewReaderSize(in, 4096)
	in.text = head
	magic := func(want string) bool {
		start, _ := head.Peek(len(want))
		return string(start) == want
	}
	switch {
	case magic("\x1F\x8B"):
		z, err := gzip.NewReader(head)
		if err != nil {
			return nil, damaged(o, "gzip", err)
		}
		in.format.Compression, in.text = "gzip", decompressed{z, "gzip", o}
	case magic("\x28\xB5\x2F\xFD"):
		z, err := zstd.NewReader(head, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdMemory))
		if err != nil {
			return nil, damaged(o, "zstd", err)
		}
		in.release = append(in.release, z.Close)
		in.format.Compression, in.text = "zstd", decompressed{z, "zstd", o}
	}
	if in.format.Compression != "" {
		in.converted = true
		head = bufio.NewReaderSize(in.text, 64<<10)
		in.text = head
	}
	if _, err := head.Peek(1); err != nil && !errors.Is(err, io.EOF) {
		in.close()
		return nil, err
	}
	switch {
	case magic("PAR1"):
		in.format.Kind = Parquet
	case magic("\xFF\xFE\x00\x00"):
		in.close()
		return nil, fault(o, "UTF32", "the file is encoded as UTF-32", "convert it: iconv -f UTF-32 -t UTF-8 FILE > NEW")
	case magic("\xFF\xFE"), magic("\xFE\xFF"):
		in.format.Encoding, in.format.BOM, in.converted = UTF16, true, true
		in.text = newUTF16Reader(head, o)
	case o.Encoding == Windows1252:
		in.format.Encoding, in.converted = Windows1252, true
		in.text = transform.NewReader(head, charmap.Windows1252.NewDecoder())
	}
	return in, nil
}

// decompressed turns the errors of a decompressor into errors about the user's file.
type decompressed struct {
	r    io.Reader
	kind string
	o    Options
}

func (d decompressed) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = damaged(d.o, d.kind, err)
	}
	return n, err
}

func damaged(o Options, kind string, err error) error {
	var path *os.PathError
	if errors.As(err, &path) {
		return err // an error of the disk
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fault(o, "TRUNCATED", "the file ends inside its "+kind+" data", "the file is truncated; upload it again")
	}
	return fault(o, "BAD_COMPRESSION", "the "+kind+" data are damaged: "+err.Error(),
		"compress the file again, or upload it without compression")
}

// seekable returns the whole content for a format that is not read from start to end. The
// content is in a temporary file unless the input is a plain file.
func (in *input) seekable() (*os.File, int64, error) {
	f, plain := in.file.(*os.File)
	if !plain || in.converted {
		tmp, err := os.CreateTemp("", "tunemesh-table-")
		if err != nil {
			return nil, 0, err
		}
		_ = os.Remove(tmp.Name()) // it stays readable until it is closed, except on Windows
		in.release = append(in.release, func() { tmp.Close(); _ = os.Remove(tmp.Name()) })
		if _, err := io.Copy(tmp, in.text); err != nil {
			return nil, 0, err
		}
		f = tmp
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// utf16Reader converts UTF-16 with a byte order mark to UTF-8. Unlike x/text, it refuses
// invalid input instead of replacing it.
type utf16Reader struct {
	r      *bufio.Reader
	o      Options
	little bool
	units  int64 // read so far
	out    bytes.Buffer
	err    error
}

func newUTF16Reader(r *bufio.Reader, o Options) *utf16Reader {
	mark, _ := r.Peek(2)
	u := &utf16Reader{r: r, o: o, little: mark[0] == 0xFF}
	_, _ = r.Discard(2)
	return u
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	for u.out.Len() < len(p) && u.err == nil {
		var c rune
		if c, u.err = u.char(); u.err == nil {
			u.out.WriteRune(c)
		}
	}
	if u.out.Len() > 0 {
		return u.out.Read(p)
	}
	return 0, u.err
}

// char reads a character: one unit, or a surrogate pair.
func (u *utf16Reader) char() (rune, error) {
	c, err := u.unit()
	if err != nil || c < 0xD800 || c > 0xDFFF {
		return c, err
	}
	if low, err := u.unit(); c < 0xDC00 && err == nil && low >= 0xDC00 && low <= 0xDFFF {
		return 0x10000 + (c-0xD800)<<10 + (low - 0xDC00), nil
	} else if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	return 0, u.fault("has half a surrogate pair")
}

func (u *utf16Reader) unit() (rune, error) {
	a, err := u.r.ReadByte()
	if err != nil {
		return 0, err
	}
	b, err := u.r.ReadByte()
	if errors.Is(err, io.EOF) {
		return 0, u.fault("ends inside a character")
	} else if err != nil {
		return 0, err
	}
	u.units++
	if u.little {
		a, b = b, a
	}
	return rune(a)<<8 | rune(b), nil
}

func (u *utf16Reader) fault(what string) *contract.Error {
	e := fault(u.o, "BAD_UTF16", "the file is encoded as UTF-16 and "+what, "save it again, as UTF-8")
	e.Message += " at byte " + strconv.FormatInt(2*u.units, 10)
	return e
}
