package table

import (
	"bytes"
	"fmt"
	"strings"
)

// labelMark begins a label in fastText's format: "__label__spam Win a prize".
const labelMark = "__label__"

// looksLikeFastText reports whether the first lines of a text all begin with a label.
func looksLikeFastText(head []byte) bool {
	lines := 0
	for line := range bytes.Lines(head) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		if !bytes.HasPrefix(line, []byte(labelMark)) {
			return false
		}
		if lines++; lines == 100 {
			break
		}
	}
	return lines > 0
}

// fastTextReader reads a label and a text from each line.
type fastTextReader struct {
	*textReader
	labeled [2]string
}

func (f *fastTextReader) Columns() []string { return []string{"label", TextColumn} }

func (f *fastTextReader) Next() ([]string, error) {
	cells, err := f.textReader.Next()
	if err != nil {
		return nil, err
	}
	label, text := "", cells[0]
	if rest, ok := strings.CutPrefix(text, labelMark); ok {
		label, text, _ = strings.Cut(rest, " ")
		if strings.HasPrefix(text, labelMark) {
			second, _, _ := strings.Cut(text[len(labelMark):], " ")
			f.err = f.fault("SEVERAL_LABELS",
				fmt.Sprintf("the row has several labels, %s and %s, but a classification has one for each text", Quoted(label), Quoted(second)),
				`keep the first: sed -E 's/^(__label__[^ ]+)( __label__[^ ]+)+/\1/' FILE > NEW; or write lists of labels as JSONL, which the task extraction learns`)
			return nil, f.err
		}
	}
	f.labeled = [2]string{label, text}
	return f.labeled[:], nil
}
