package table

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

type textError struct{ code, message, hint string }

// textFault describes the first invalid byte in a cell or line. It returns nil if there is none.
func textFault(cell, what string) *textError {
	if i := strings.IndexByte(cell, 0); i >= 0 {
		return &textError{"NUL_BYTE", fmt.Sprintf("byte %d of the %s is a zero byte, which is not allowed in text", i+1, what),
			"remove zero bytes: tr -d '\\000' < FILE > NEW; if every second byte is zero, the file is UTF-16: iconv -f UTF-16LE -t UTF-8 FILE > NEW"}
	}
	if utf8.ValidString(cell) {
		return nil
	}
	for i := 0; i < len(cell); {
		r, size := utf8.DecodeRuneInString(cell[i:])
		if r == utf8.RuneError && size == 1 {
			return &textError{
				CodeNotUTF8,
				fmt.Sprintf("byte %d of the %s is 0x%02X, which is not valid UTF-8%s", i+1, what, cell[i], inWestern(cell, i)),
				"save the file as UTF-8 in the program that wrote it, or convert it: iconv -f ENCODING -t UTF-8 FILE > NEW; ENCODING is WINDOWS-1252 if the text above is right, otherwise for example WINDOWS-1250 (Central Europe), WINDOWS-1251 (Cyrillic), GB18030 (Chinese) or SHIFT_JIS (Japanese)",
			}
		}
		i += size
	}
	return nil
}

// inWestern shows the text around an invalid byte decoded as Windows-1252.
func inWestern(cell string, at int) string {
	from, to := max(0, at-12), min(len(cell), at+13)
	var b strings.Builder
	for _, c := range []byte(cell[from:to]) {
		if c < ' ' {
			c = ' '
		}
		b.WriteRune(charmap.Windows1252.DecodeByte(c))
	}
	return fmt.Sprintf("; read as WINDOWS-1252, the text is %q", b.String())
}

// ColumnIndex finds a column by name. If there is no exact match, it ignores case. field is
// the config field with the name, for the error message.
func ColumnIndex(columns []string, name, field, file string) (int, error) {
	want := strings.TrimSpace(name)
	other := -1
	for i, c := range columns {
		if c == want {
			return i, nil
		}
		if strings.EqualFold(c, want) {
			if other >= 0 {
				other = -2
				break
			}
			other = i
		}
	}
	if other >= 0 {
		return other, nil
	}
	return 0, &contract.Error{
		Class: contract.ClassBadInput, Code: "MISSING_COLUMN", File: file, Column: name, Field: field,
		Message: fmt.Sprintf("the file has no such column; its columns are: %s", List(columns)),
		Hint:    "set " + field + " to one of them, or leave it empty to detect the column",
	}
}

// List joins names for a message and shortens a long list.
func List(names []string) string { return human.List(names, 40) }

// Quoted quotes a label for a message and shortens a long one.
func Quoted(label string) string { return strconv.Quote(clip(label)) }
