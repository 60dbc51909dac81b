package table_test

import (
	"bytes"
	"compress/gzip"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/klauspost/compress/zstd"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// testdata/types.parquet was written by pyarrow 26 with two row groups.
func TestParquetValuesBecomeText(t *testing.T) {
	want := [][]string{
		{"one", "1", "1", "2024-02-29", "2024-02-29T12:30:00.5", "-1.05", "true", "(2 bytes of binary data)", `["a","b"]`,
			`[{"role":"user","content":"hi"},{"role":"assistant","content":"a \"b\""}]`,
			`{"x":1,"y":{"z":[1,2]}}`, `[[1,2],[3]]`, `[{"key":"k","value":1}]`},
		{"two\nlines", "", "2.5", "", "2024-02-29T12:30:00.5", "10.00", "false", `text`, `[]`, `[]`, `{"x":null,"y":null}`, `[[]]`, `[]`},
		{"", "3", "", "1969-12-31", "2024-02-29T12:30:00.5", "", "", "", "", "", "", `[]`, ""},
		{"four ü", "4", "1e+300", "", "2024-02-29T12:30:00.5", "0.01", "true", "", `[null,"c"]`,
			`[{"role":"user","content":null}]`, `{"x":2,"y":{"z":[]}}`, "", `[{"key":"a","value":1},{"key":"b","value":2}]`},
	}
	f, err := os.Open("testdata/types.parquet")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := drain(f, table.Options{Name: "types.parquet"})
	if err != nil || len(rows) != len(want) {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	for i := range want {
		for k := range want[i] {
			if rows[i][k] != want[i][k] {
				t.Errorf("row %d, column %d: %q, want %q", i+1, k+1, rows[i][k], want[i][k])
			}
		}
	}
}

func packed(t *testing.T, data string) map[string]string {
	t.Helper()
	var gz, zst bytes.Buffer
	g := gzip.NewWriter(&gz)
	z, err := zstd.NewWriter(&zst)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range []interface {
		Write([]byte) (int, error)
		Close() error
	}{g, z} {
		if _, err := w.Write([]byte(data)); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return map[string]string{"": data, "gzip": gz.String(), "zstd": zst.String()}
}

func inUTF16(text string, little bool) string {
	var b []byte
	for _, u := range utf16.Encode([]rune("\uFEFF" + text)) {
		if high, low := byte(u>>8), byte(u); little {
			b = append(b, low, high)
		} else {
			b = append(b, high, low)
		}
	}
	return string(b)
}

// The same two rows in every format, compressed and not.
func TestEveryFormatGivesTheSameRows(t *testing.T) {
	want := [][]string{{"Grüße, 😀 {", "a"}, {"two\nlines ]", "b"}}
	const csv = "text,label\n\"Grüße, 😀 {\",a\n\"two\nlines ]\",b\n"
	const one, two = `{"text":"Grüße, 😀 {","label":"a"}`, `{"text":"two\nlines ]","label":"b"}`
	for name, data := range map[string]string{
		"csv":                     csv,
		"UTF-16, little endian":   inUTF16(csv, true),
		"UTF-16, big endian":      inUTF16(csv, false),
		"JSONL":                   one + "\n" + two,
		"an array in one line":    "[" + one + "," + two + "]",
		"an array over lines":     "[\n  " + strings.ReplaceAll(one, ",\"l", ",\n\"l") + " ,\r\n" + two + "\n]\n",
		"objects over lines":      strings.ReplaceAll(one+"\n"+two, ",\"l", ",\n\"l"),
		"objects that open alone": strings.ReplaceAll(one+"\n"+two, "{\"text", "{\n\"text"),
		"an array after a BOM":    "\xEF\xBB\xBF[" + one + "," + two + "]",
	} {
		for packing, data := range packed(t, data) {
			rows, err := drain(iotest.HalfReader(strings.NewReader(data)), table.Options{Name: "x"})
			if err != nil || !reflect.DeepEqual(rows, want) {
				t.Errorf("%s %s: %q, %v", name, packing, rows, err)
			}
		}
	}
}

func TestPlainTextIsReadByLineOrParagraph(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		want []string
	}{
		"lines":              {"  One, two.\r\nThree.\t\n", []string{"  One, two.", "Three.\t"}},
		"paragraphs":         {"One\n  two.\n\n\n\nThree.", []string{"One\n  two.", "Three."}},
		"Windows paragraphs": {"One\r\ntwo.\r\n\r\nThree.\r\n", []string{"One\r\ntwo.", "Three."}},
	} {
		rows, err := drain(iotest.OneByteReader(strings.NewReader(c.data)), table.Options{Name: "x.txt"})
		var got []string
		for _, r := range rows {
			got = append(got, r[0])
		}
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if rows, err := drain(strings.NewReader("text\tlabel\na b c\tx\nd e f\ty\n"), table.Options{Name: "x.txt"}); err != nil ||
		len(rows) != 2 || len(rows[0]) != 2 {
		t.Errorf("a table with the extension .txt: %q, %v", rows, err)
	}
}

func TestBrokenJSONFilesAreRefusedWithTheirRow(t *testing.T) {
	for name, c := range map[string]struct {
		data, code string
		row        int64
	}{
		"no comma":              {"[{\"a\":1}\n{\"a\":2}]", "BAD_JSON", 2},
		"two commas":            {"[{\"a\":1},,{\"a\":2}]", "BAD_JSON", 2},
		"a comma at the end":    {"[{\"a\":1},\n]", "BAD_JSON", 2},
		"cut off after a row":   {"[{\"a\":1},", "TRUNCATED", 2},
		"cut off in a row":      {"[{\"a\":1},{\"a\":", "TRUNCATED", 2},
		"numbers":               {"[{\"a\":1},2]", "NOT_AN_OBJECT", 2},
		"lists":                 {"[[1,2],[3,4]]", "NOT_AN_OBJECT", 1},
		"text behind the array": {"[{\"a\":1}] x", "BAD_JSON", 2},
		"two arrays":            {"[{\"a\":1}][{\"a\":1}]", "BAD_JSON", 2},
		"an empty array":        {"[]", "EMPTY_FILE", 0},
		"a bad value":           {"[{\"a\":1},{\"a\":NaN}]", "BAD_JSON", 2},
	} {
		_, err := drain(strings.NewReader(c.data), table.Options{Name: "x.json"})
		if err == nil {
			t.Errorf("%s: accepted", name)
		} else if f := contract.AsError(err); f.Code != c.code || f.Row != c.row || f.Hint == "" {
			t.Errorf("%s: %+v, want %s in row %d", name, f, c.code, c.row)
		}
	}
}

func TestWesternEuropeanTextIsRecognizedWithCertainty(t *testing.T) {
	for text, want := range map[string]bool{
		"Gr\xFC\xDFe aus K\xF6ln \x96 f\xFCr 5 \x80":      true,
		"\x93Voil\xE0\x94, d\xE9j\xE0 l\x92\xE9t\xE9":     true,
		"ma\xF1ana, se\xF1or":                             true,
		"\xE5 sm\xF8r br\xF8d":                            true,
		"dzie\xB3o \xBFycia":                              false, // Polish
		"P\xF8\xEDli\xB9 \xBElu\xBBou\xE8k\xFD k\xF9\xF2": false, // Czech
		"\xCF\xF0\xE8\xE2\xE5\xF2 \xEC\xE8\xF0":           false, // Russian
		"\x82\xB1\x82\xF1\x82\xC9\x82\xBF\x82\xCD":        false, // Japanese
		"\xC4\xE3\xBA\xC3":                                false, // Chinese
		"caf\x8E":                                         false, // French on an old Mac
		"R\xEEga, m\xE2ja":                                false, // Latvian
		"plain":                                           false,
		"sch\xC3\xB6n":                                    false, // valid UTF-8
	} {
		if got, err := table.IsWestern(strings.NewReader(text), table.Options{}); got != want || err != nil {
			t.Errorf("%q: %t, %v", text, got, err)
		}
	}
}

// Whatever the bytes, the answer is rows or an error about the user's file.
func FuzzAnyFormat(f *testing.F) {
	parquet, err := os.ReadFile("testdata/types.parquet")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(parquet)
	f.Add([]byte(`[{"a":[1]}, {"a":"\u00fc"}]`))
	f.Add([]byte("\xFF\xFEa\x00\n\x00b\x00"))
	f.Add([]byte("\x1F\x8B\x08\x00\x00\x00\x00\x00\x00\xFF"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := drain(bytes.NewReader(data), table.Options{Name: "x.txt", MaxCellBytes: 1 << 16}); err != nil &&
			contract.AsError(err).Class != contract.ClassBadInput {
			t.Fatalf("the error has the wrong class: %v", err)
		}
	})
}
