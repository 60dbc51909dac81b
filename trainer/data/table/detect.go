package table

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var utf8BOM = []byte("\xEF\xBB\xBF")

// magics are the first bytes of unsupported files that people upload by mistake.
var magics = []struct{ magic, name, hint string }{
	{"PK\x03\x04", "a ZIP archive or an Excel workbook", "save a workbook as CSV (UTF-8) in the spreadsheet; unpack an archive: unzip FILE"},
	{"\xD0\xCF\x11\xE0", "an old Excel workbook", "open it in a spreadsheet and save it as CSV (UTF-8)"},
	{"BZh", "bzip2-compressed", "decompress it: bunzip2 FILE"},
	{"\xFD7zXZ", "xz-compressed", "decompress it: unxz FILE"},
	{"ARROW1", "an Arrow file", "save it as Parquet"},
	{"\xFF\xFF\xFF\xFF", "an Arrow stream", "save it as Parquet"},
	{"<?xml", "an XML document", "save its data as CSV, JSON or Parquet"},
	{"%PDF", "a PDF document", "save its data as CSV, JSON or Parquet"},
	{"SQLite format 3", "an SQLite database", "export the table as CSV: sqlite3 -header -csv FILE 'select * from TABLE'"},
	{"\x80\x02", "a Python pickle", "save it as CSV, JSON or Parquet"},
	{"\x80\x04\x95", "a Python pickle", "save it as CSV, JSON or Parquet"},
	{"\x80\x05\x95", "a Python pickle", "save it as CSV, JSON or Parquet"},
}

// tarMagic is where the header of a tar archive has "ustar".
const tarMagic = 257

// formats names the supported formats for messages.
const formats = "CSV, TSV, JSON, JSONL, Parquet or plain text"

// detect determines the format from the start of a file. f holds what is already known.
// whole is set if head is the whole file. The content decides; the file name breaks ties.
func detect(head []byte, whole bool, f Format, o Options) (Format, error) {
	if len(head) == 0 {
		return f, fault(o, "EMPTY_FILE", "the file is empty", "upload a file with data rows")
	}
	for _, m := range magics {
		if bytes.HasPrefix(head, []byte(m.magic)) {
			return f, fault(o, "UNSUPPORTED_FORMAT", "the file is "+m.name+", not "+formats, m.hint)
		}
	}
	if len(head) > tarMagic && bytes.HasPrefix(head[tarMagic:], []byte("ustar")) {
		return f, fault(o, "UNSUPPORTED_FORMAT", "the file is a tar archive, not "+formats, "unpack it: tar xf FILE")
	}
	if bytes.HasPrefix(head, utf8BOM) {
		f.BOM = true
		head = head[len(utf8BOM):]
	}
	text := bytes.TrimLeft(head, " \t\r\n")
	if len(text) == 0 && whole {
		return f, fault(o, "EMPTY_FILE", "the file contains only whitespace", "upload a file with data rows")
	}
	if n := bytes.Count(head, []byte{0}); n > len(head)/4 {
		return f, fault(o, "UTF16", "the file seems to be encoded as UTF-16 or UTF-32 without a byte order mark, because it has many zero bytes",
			"convert it: iconv -f UTF-16LE -t UTF-8 FILE > NEW")
	}
	if page := bytes.ToLower(text[:min(len(text), 14)]); bytes.HasPrefix(page, []byte("<!doctype html")) ||
		bytes.HasPrefix(page, []byte("<html")) {
		return f, fault(o, "UNSUPPORTED_FORMAT", "the file is a web page, not "+formats,
			"download the data file itself; on a hub, use the link \"download\" or \"raw\"")
	}
	if bytes.HasPrefix(text, []byte("version https://git-lfs")) {
		return f, fault(o, "UNSUPPORTED_FORMAT", "the file is a Git LFS pointer, not the data itself", "fetch the data: git lfs pull")
	}
	if f.Kind = o.Kind; f.Kind == "" || f.Kind == "auto" {
		f.Kind = jsonKind(text, whole, o.Name)
	}
	if f.Kind == JSON || f.Kind == JSONL {
		return f, nil
	}
	if f.Kind == "" && looksLikeFastText(text) {
		f.Kind = FastText
	}
	if f.Kind == FastText {
		return f, nil
	}
	if f.Kind == "" && hasExtension(o.Name, ".yaml", ".yml") {
		return f, fault(o, "UNSUPPORTED_FORMAT", "the file is YAML, not "+formats, "convert it to JSON: yq -o json FILE > NEW.json")
	}
	if f.Kind == "" && markdownTable.Match(text) {
		return f, fault(o, "UNSUPPORTED_FORMAT", "the file is a Markdown table, not "+formats,
			"convert it: sed -e 2d -e 's/^| *//; s/ *| *$//; s/ *| */|/g' FILE > NEW.csv")
	}
	if f.Kind == "" && hasExtension(o.Name, ".txt", ".text", ".md") && !looksLikeTable(head) {
		f.Kind = Text
	}
	if f.Kind == Text {
		f.Paragraphs = hasParagraphs(head)
		return f, nil
	}
	f.NoHeader, f.LiteralQuotes = o.NoHeader, o.LiteralQuotes
	if !bytes.Contains(head, []byte{'\n'}) && bytes.Count(bytes.TrimRight(head, "\r"), []byte{'\r'}) > 0 {
		return f, fault(o, "CR_LINE_ENDS", "the lines end with CR only, as on old Macs; want LF or CRLF",
			"convert it: tr '\\r' '\\n' < FILE > NEW")
	}
	if n := separatorLine(head); n > 0 && (f.Kind != TSV || head[len("sep=")] == '\t') {
		f.separatorLine = n
		o.Delimiter = string(head[len("sep=")])
		if o.Delimiter == "\t" {
			f.Kind = TSV
		}
	}
	f = delimiter(head, f, o)
	f.spacedQuotes = !f.LiteralQuotes && spacedQuotes(head, f.Delimiter[0])
	return f, nil
}

// jsonKind returns JSON or JSONL, or "" if the text is neither.
func jsonKind(text []byte, whole bool, name string) string {
	switch {
	case text[0] == '{' && looksLikeJSON(text, name):
		// A line break inside the first object means that objects span lines.
		line, _, found := bytes.Cut(text, []byte{'\n'})
		if rest := bytes.TrimSpace(line[1:]); found && (len(rest) == 0 || !hasExtension(name, ".jsonl", ".ndjson") && !json.Valid(line)) {
			return JSON
		}
		return JSONL
	case text[0] == '[' && looksLikeArray(text, whole, name):
		return JSON
	case hasExtension(name, ".jsonl", ".ndjson"):
		return JSONL
	case hasExtension(name, ".json"):
		return JSON
	}
	return ""
}

// separatorLine returns the length of a first line such as "sep=;", in which Excel names
// the delimiter, or 0 if there is none.
func separatorLine(head []byte) int {
	line, _, found := bytes.Cut(head, []byte{'\n'})
	trimmed := bytes.TrimSuffix(line, []byte{'\r'})
	if !found || len(trimmed) != len("sep=;") || !bytes.EqualFold(trimmed[:4], []byte("sep=")) || !bytes.ContainsAny(trimmed[4:], ",;|\t") {
		return 0
	}
	return len(line) + 1
}

// markdownTable matches column names above a line such as |---|:--:|.
var markdownTable = regexp.MustCompile(`^\|[^\n]*\n[ \t]*\|[ \t]*:?-{2,}[-:| \t\r]*(\n|$)`)

// looksLikeJSON distinguishes {"a":1} from a CSV header that starts with a brace.
func looksLikeJSON(text []byte, name string) bool {
	return hasExtension(name, ".jsonl", ".ndjson", ".json") || objectStart.Match(text)
}

var objectStart = regexp.MustCompile(`^\{\s*("([^"\\]|\\.)*"\s*:|\}\s*(\n|$))`)

func looksLikeArray(text []byte, whole bool, name string) bool {
	rest := bytes.TrimLeft(text[1:], " \t\r\n")
	return hasExtension(name, ".json") || (len(rest) > 0 && rest[0] == '{') || (whole && json.Valid(text))
}

// looksLikeTable reports whether a text file is a table: several lines with the same number
// of cells, below a header of short names.
func looksLikeTable(head []byte) bool {
	for _, comma := range []byte("\t,;|") {
		if score(head, comma) < 1 || bytes.Count(head, []byte{'\n'}) < 2 {
			continue
		}
		header, _, _ := bytes.Cut(head, []byte{'\n'})
		if names := bytes.Split(header, []byte{comma}); comma == '\t' ||
			!slices.ContainsFunc(names, func(n []byte) bool { return len(bytes.Fields(n)) > 2 }) {
			return true
		}
	}
	return false
}

// hasParagraphs reports whether empty lines divide a text: at least one for every 40 lines.
func hasParagraphs(head []byte) bool {
	head = bytes.TrimSpace(head)
	return 40*(bytes.Count(head, []byte("\n\n"))+bytes.Count(head, []byte("\n\r\n"))) > bytes.Count(head, []byte{'\n'})
}

func hasExtension(name string, known ...string) bool {
	name = strings.ToLower(name)
	for _, packed := range []string{".gz", ".zst", ".zstd"} {
		name = strings.TrimSuffix(name, packed)
	}
	ext := filepath.Ext(name)
	for _, e := range known {
		if ext == e {
			return true
		}
	}
	return false
}

// delimiter tries each candidate on the first records. It chooses the one that gives the
// most consistent number of cells and, among equals, the most cells.
func delimiter(head []byte, f Format, o Options) Format {
	if f.Kind == TSV {
		f.Delimiter = "\t"
		return f
	}
	if len(o.Delimiter) == 1 {
		f.Kind, f.Delimiter = CSV, o.Delimiter
		return f
	}
	candidates := []byte{',', ';', '\t', '|'}
	if f.Kind == CSV {
		candidates = []byte{',', ';', '|'}
	} else if hasExtension(o.Name, ".tsv", ".tab") {
		candidates = []byte{'\t', ',', ';', '|'}
	}
	best, bestScore := candidates[0], 0.0
	for _, c := range candidates {
		if s := score(head, c); s > bestScore {
			best, bestScore = c, s
		}
	}
	f.Kind, f.Delimiter = CSV, string(best)
	if best == '\t' {
		f.Kind = TSV
	}
	return f
}

// score returns the fraction of the first records with as many cells as the first one,
// plus a small bonus for more cells. It returns 0 if the first record has only one cell.
func score(head []byte, comma byte) float64 {
	const records = 30
	var counts []int
	spaced := spacedQuotes(head, comma)
	cells, quoted, start := 1, false, true
	for i := 0; i < len(head) && len(counts) < records; i++ {
		switch b := head[i]; {
		case b == '"' && (quoted || start):
			quoted, start = !quoted, false
		case quoted, b == ' ' && start && spaced:
		case b == comma:
			cells++
			start = true
		case b == '\n':
			counts = append(counts, cells)
			cells, start = 1, true
		default:
			start = false
		}
	}
	if len(counts) == 0 {
		counts = append(counts, cells)
	}
	if counts[0] == 1 {
		return 0
	}
	same := 0
	for _, n := range counts {
		if n == counts[0] {
			same++
		}
	}
	return float64(same)/float64(len(counts)) + 0.001*float64(min(counts[0], 100))
}

// spacedQuotes reports whether spaces separate cells in quotes from the delimiter, as in "a", "b". If
// such a cell goes on after its closing quote, the quotes belong to the text.
func spacedQuotes(head []byte, comma byte) (found bool) {
	ends := string([]byte{comma, '\n'})
	for len(head) > 0 {
		cell := bytes.TrimLeft(head, " ")
		spaced := len(cell) < len(head)
		if !bytes.HasPrefix(cell, []byte{'"'}) {
			i := bytes.IndexAny(cell, ends)
			if i < 0 {
				return found
			}
			head = cell[i+1:]
			continue
		}
		for bytes.HasPrefix(cell, []byte{'"'}) { // two quotes inside the cell stand for one
			i := bytes.IndexByte(cell[1:], '"')
			if i < 0 {
				return found
			}
			cell = cell[i+2:]
		}
		if cell = bytes.TrimPrefix(cell, []byte{'\r'}); len(cell) == 0 {
			return found || spaced
		}
		if cell[0] != comma && cell[0] != '\n' {
			return false
		}
		found, head = found || spaced, cell[1:]
	}
	return found
}
