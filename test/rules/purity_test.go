package rules

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// What no pure package may import or use.
var (
	impureImports = []string{"os", "net", "math/rand", "crypto/rand", "syscall", "log", "io/ioutil", "runtime",
		module + "internal/atomicfile", module + "internal/failpoint", module + "internal/filehash", module + "internal/wait"}
	impureNames = map[string][]string{
		"time": {"Now", "Since", "Until", "After", "AfterFunc",
			"Tick", "NewTimer", "NewTicker", "Sleep", "Local", "LoadLocation"},
		"context":                  {"WithTimeout", "WithTimeoutCause", "WithDeadline", "WithDeadlineCause"},
		"fmt":                      {"Print", "Printf", "Println"},
		"github.com/oklog/ulid/v2": {"Make", "Now", "DefaultEntropy"},
	}
)

// The servers' states diverge if anything in the state machine varies, even the order of two writes. So
// it also starts no goroutine, goes through no map, and imports only what is listed here.
const stateMachine = "controlplane/state"

var stateMachineImports = []string{"bufio", "bytes", "cmp", "context", "crypto/sha256", "encoding/binary", "encoding/hex",
	"encoding/json", "errors", "fmt", "io", "iter", "maps", "slices", "strings", "sync", "time",
	"github.com/hashicorp/go-memdb", module + "api", module + "internal/human", module + "scheduler"}

func TestPurePackagesArePure(t *testing.T) {
	t.Parallel()
	if !slices.Contains(pure, stateMachine) {
		t.Errorf("%s is missing in pure", stateMachine)
	}
	for _, name := range pure {
		for _, finding := range impurities(t, filepath.Join("../..", name), name == stateMachine) {
			t.Errorf("%s, but %s must give the same result for the same input", finding, name)
		}
	}
}

func TestThePurityRuleFindsImpureCode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const source = `package x
import (clock "time"; "math/rand"; "maps"; "unicode")
type Set map[string]int
func f(m Set) { for range m {}; for range []int{} {}; go f(m); _ = maps.Keys(m) }
var a, b, c = rand.Int(), clock.Now, clock.Time{}.After(clock.Unix(0, unicode.MaxRune))
`
	if err := os.WriteFile(filepath.Join(dir, "x.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	for replicated, want := range map[bool][]string{
		false: {"imports math/rand", "uses time.Now"},
		true:  {"imports math/rand", "imports unicode", "ranges over the map m", "starts a goroutine", "uses maps.Keys", "uses time.Now"},
	} {
		got := impurities(t, dir, replicated)
		if !slices.EqualFunc(got, want, strings.HasSuffix) {
			t.Errorf("found %q, want %q", got, want)
		}
	}
}

// impurities returns what is not pure in a package, in the order of its source. replicated adds the rules
// of the state machine.
func impurities(t *testing.T, dir string, replicated bool) (findings []string) {
	t.Helper()
	fset, files, info := typeCheck(t, dir)
	found := func(n ast.Node, what string) {
		findings = append(findings, fmt.Sprintf("%s %s", fset.Position(n.Pos()), what))
	}
	for _, f := range files {
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.ImportSpec:
				path := strings.Trim(n.Path.Value, `"`)
				if slices.ContainsFunc(impureImports, func(d string) bool { return within(path, d) }) ||
					replicated && !slices.Contains(stateMachineImports, path) {
					found(n, "imports "+path)
				}
			case *ast.Ident:
				o := info.Uses[n]
				if o == nil || o.Pkg() == nil || o.Parent() != o.Pkg().Scope() { // a method, a field or a local name
					continue
				}
				inMapOrder := o.Pkg().Path() == "maps" && slices.Contains([]string{"All", "Keys", "Values"}, o.Name())
				if slices.Contains(impureNames[o.Pkg().Path()], o.Name()) || replicated && inMapOrder {
					found(n, "uses "+o.Pkg().Name()+"."+o.Name())
				}
			case *ast.RangeStmt:
				if _, isMap := info.Types[n.X].Type.Underlying().(*types.Map); isMap && replicated {
					found(n, "ranges over the map "+types.ExprString(n.X))
				}
			case *ast.GoStmt:
				if replicated {
					found(n, "starts a goroutine")
				}
			}
		}
	}
	return findings
}

// typeCheck reads the files of a package, without its tests.
func typeCheck(t *testing.T, dir string) (*token.FileSet, []*ast.File, *types.Info) {
	t.Helper()
	fset := token.NewFileSet()
	names, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	var files []*ast.File
	list := []string{"list", "-export", "-f", "{{.ImportPath}}={{.Export}}"}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		f, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
		for _, i := range f.Imports {
			list = append(list, strings.Trim(i.Path.Value, `"`))
		}
	}
	if len(files) == 0 {
		t.Fatalf("%s has no Go files", dir)
	}
	out, err := exec.Command("go", list...).Output()
	if err != nil {
		t.Fatalf("go list -export for %s: %v", dir, err)
	}
	compiled := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		compiled[path] = file
	}
	config := types.Config{Importer: importer.ForCompiler(fset, "gc",
		func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	if _, err := config.Check(dir, fset, files, info); err != nil {
		t.Fatal(err)
	}
	return fset, files, info
}
