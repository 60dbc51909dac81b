package assistant

import (
	_ "embed"
	"strings"
	"unicode"

	"github.com/tunemesh/tunemesh/internal/lists"
)

//go:embed data/stopwords.txt
var stopWordsText string

// stopWords maps frequent words to the languages that have them.
var stopWords = byEntry(stopWordsText)

// byEntry maps each entry of a file to the names of the lists that have it.
func byEntry(text string) map[string][]string {
	file, out := lists.MustParse(text), map[string][]string{}
	for _, name := range file.Names {
		for _, entry := range file.Get(name) {
			out[entry] = append(out[entry], name)
		}
	}
	return out
}

// scripts belong to one language, or nearly so.
var scripts = []struct {
	code  string
	table *unicode.RangeTable
}{
	{"ja", unicode.Hiragana}, {"ja", unicode.Katakana}, {"ko", unicode.Hangul},
	{"zh", unicode.Han}, {"ru", unicode.Cyrillic}, {"ar", unicode.Arabic},
	{"he", unicode.Hebrew}, {"el", unicode.Greek}, {"hi", unicode.Devanagari},
	{"th", unicode.Thai}, {"bn", unicode.Bengali}, {"ta", unicode.Tamil},
}

// Language returns the ISO 639-1 code of the language that most of the texts are in, or "" if it is
// not clear.
func Language(texts []string) string {
	letters, count := 0, map[string]int{}
	words, stops := 0, map[string]int{}
	for _, text := range texts {
		for _, r := range text {
			if !unicode.IsLetter(r) {
				continue
			}
			letters++
			for _, s := range scripts {
				if r > unicode.MaxLatin1 && unicode.Is(s.table, r) {
					count[s.code]++
					break
				}
			}
		}
		for w := range strings.FieldsFuncSeq(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && r != '\'' }) {
			words++
			for _, code := range stopWords[w] {
				stops[code]++
			}
		}
	}
	if letters == 0 {
		return ""
	}
	if count["ja"]*20 > letters { // Japanese has many Chinese characters
		return "ja"
	}
	for _, s := range scripts {
		if count[s.code]*2 > letters {
			if s.code == "ru" && strings.ContainsAny(strings.Join(texts, " "), "іїєґІЇЄҐ") {
				return "uk"
			}
			return s.code
		}
	}
	best, second := "", 0
	for _, code := range sortedKeys(stops) {
		switch {
		case best == "" || stops[code] > stops[best]:
			if best != "" {
				second = max(second, stops[best])
			}
			best = code
		default:
			second = max(second, stops[code])
		}
	}
	if best == "" || stops[best] < 2 || stops[best]*12 < words || stops[best] == second {
		return ""
	}
	return best
}
