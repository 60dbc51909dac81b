package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// foreignTexts are the words that our code may look for, by the program that writes them.
var foreignTexts = map[string][]string{
	"Go":         {"404 page not found", "Client sent an HTTP request to an HTTPS server", "HTTP response to HTTPS", "json: unknown field "},
	"libraries":  {"anchor", "yaml: ", "heartbeat timeout reached", "expected value to be one of "},
	"Redis":      {"equal or smaller than the target stream top item"},
	"Python":     {"CUDA initialization", "Exception ignored in"},
	"clusters":   {"ephemeral", "exceed", "missing devices"},
	"the system": {"ermission denied"},
	"files":      {"Code generated", "<!doctype html", "version https://git-lfs", "apache license version 2.0", "mit license", " in "},
	// These are ours, but only cut off so that a line does not name its subject twice. Nothing depends on a match.
	"subjects": {"stage ", "job ", "inference: "},
}

var (
	// searches are the functions of strings and bytes that look for their second argument in the first.
	searches = regexp.MustCompile(`^(Contains|(Cut|Has|Trim)(Prefix|Suffix)|Cut|(Last)?Index|Replace(All)?|Split(N|Seq)?)$`)
	// sentence matches the names of fields, variables and methods that hold text for people.
	sentence = regexp.MustCompile(`(?i)^(message|msg|hint|reason|note|detail|fix|why|error)$`)
	word     = regexp.MustCompile(`[A-Za-z]{2}`)
	phrase   = regexp.MustCompile(`[A-Za-z],? [a-z]|^ [a-z]+ $`)
	// scriptSearch matches a search in TypeScript for a phrase, or in a sentence for any literal.
	scriptSearch = regexp.MustCompile(scriptCall + "[^\"`/]*[A-Za-z],? [a-z]|\\b(message|hint|reason|note|detail|fix|why)[?!]?" + scriptCall)
)

const scriptCall = "\\.(includes|startsWith|endsWith|indexOf|split|match|replace|replaceAll)\\([\"`/]"

// tests matches the paths of tests and their helpers, which may look for any words.
var tests = regexp.MustCompile(`test/|_test\.go$|\.test\.ts$`)

// wordsSought returns the literals that a call looks for, if they are phrases or are sought in a sentence.
func wordsSought(call *ast.CallExpr) (out []string) {
	fun, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) < 2 || !searches.MatchString(fun.Sel.Name) {
		return nil
	}
	if pkg, ok := fun.X.(*ast.Ident); !ok || pkg.Name != "strings" && pkg.Name != "bytes" {
		return nil
	}
	inSentence := false
	for n := range ast.Preorder(call.Args[0]) {
		if name, ok := n.(*ast.Ident); ok && sentence.MatchString(name.Name) {
			inSentence = true
		}
	}
	for n := range ast.Preorder(call.Args[1]) {
		if literal, ok := n.(*ast.BasicLit); ok {
			text, _ := strconv.Unquote(literal.Value)
			if phrase.MatchString(text) || inSentence && (word.MatchString(text) || text == ": ") {
				out = append(out, text)
			}
		}
	}
	return out
}

// Code that looks for words in our own messages breaks silently when somebody improves them.
func TestCodeDoesNotParseOurOwnSentences(t *testing.T) {
	const advice = "use a code or a typed field; if another program writes the text, add it to foreignTexts"
	positions := token.NewFileSet()
	for path, source := range files(t, ".go") {
		if tests.MatchString(path) {
			continue
		}
		file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok {
				for _, text := range slices.DeleteFunc(wordsSought(call), isForeign) {
					t.Errorf("%s looks for %q: %s", positions.Position(call.Pos()), text, advice)
				}
			}
		}
	}
	scripts := files(t, ".ts")
	maps.Copy(scripts, files(t, ".tsx"))
	for path, source := range scripts {
		if found := scriptSearch.FindString(source); found != "" && !tests.MatchString(path) {
			t.Errorf("%s has %s: use a code or a typed field", path, found)
		}
	}
}

func isForeign(text string) bool {
	for _, texts := range foreignTexts {
		if slices.Contains(texts, text) {
			return true
		}
	}
	return false
}
