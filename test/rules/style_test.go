package rules

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// eachFile calls check for every file that we wrote and whose name ends in one of extensions.
func eachFile(t *testing.T, extensions []string, check func(path string, data []byte)) {
	t.Helper()
	files := 0
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{".git", ".cache", "node_modules", "testdata", "tunemesh-mini"}, d.Name()) {
			return fs.SkipDir
		}
		if !slices.Contains(extensions, filepath.Ext(path)) || d.Name() == "style_test.go" {
			return nil
		}
		data, err := os.ReadFile(path)
		if err != nil || generated.Match(data[:min(len(data), 300)]) {
			return err
		}
		files++
		check(strings.TrimPrefix(filepath.ToSlash(path), "../../"), data)
		return nil
	})
	if err != nil || files < 100 {
		t.Fatalf("read %d files: %v", files, err)
	}
}

var generated = regexp.MustCompile(`DO NOT EDIT|auto-generated`)

// longestStrings returns, by line number, the length of the longest string literal or part of one.
func longestStrings(source []byte) map[int]int {
	file := token.NewFileSet().AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, nil, 0)
	longest := map[int]int{}
	for at, kind, text := s.Scan(); kind != token.EOF; at, kind, text = s.Scan() {
		if kind != token.STRING {
			continue
		}
		for i, part := range strings.Split(text, "\n") {
			line := file.Line(at) + i
			longest[line] = max(longest[line], utf8.RuneCountInString(part))
		}
	}
	return longest
}

// A line may be longer than 140 characters for one reason: it holds a long message, struct tag or test
// input, which stays in one piece so that people can search for it.
func TestLinesAreShort(t *testing.T) {
	eachFile(t, []string{".go"}, func(path string, data []byte) {
		longest := longestStrings(data)
		for i, line := range strings.Split(string(data), "\n") {
			if strings.HasPrefix(line, "//go:generate ") { // cannot be continued
				continue
			}
			length, text := utf8.RuneCountInString(line), longest[i+1]
			if length > 140 && (text < 80 || length-text > 80) {
				t.Errorf("%s:%d: the line is longer than 140 characters: break it", path, i+1)
			}
		}
	})
}

// Names in the API keep their spelling: the state cancelled, the field judgement, and the path /enrol.
var wordsToAvoid = map[*regexp.Regexp]string{
	regexp.MustCompile(`(?i)behaviour|colour|neighbour|licence|(normal|optim|recogn|summar|organ|initial)is(e|ing|ation)`): "use American spelling",
	regexp.MustCompile(`\btrainings\b|\b[Aa] training([.,:;]| (is|that|has|was|with|of|on|can)\b)`):                        `say "training run"`,
	regexp.MustCompile(`\.(Debug|Info|Warn|Error)(Context)?\(.*, "err", `):                                                 `use the log key "error"`,
}

func TestWordsAreTheSameEverywhere(t *testing.T) {
	eachFile(t, []string{".go", ".md", ".py", ".ts", ".tsx"}, func(path string, data []byte) {
		for words, advice := range wordsToAvoid {
			for _, found := range words.FindAll(data, -1) {
				t.Errorf("%s has %q: %s", path, found, advice)
			}
		}
	})
}
