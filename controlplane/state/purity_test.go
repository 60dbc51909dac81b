package state_test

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

// The state machine must depend only on the state and the command, or the servers' states diverge.
// So this package must not use the clock, random numbers or the environment, nor iterate over maps,
// whose order varies.
func TestThePackageIsPure(t *testing.T) {
	findings, err := impurities(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		t.Error(f)
	}
}

func TestThePurityCheckFindsImpureCode(t *testing.T) {
	dir := t.TempDir()
	source := `package x
import ("time"; "math/rand"; "os")
type Set map[string]int
func f(m Set, g map[int]int) { for range m {}; for k := range g { _ = k }; for range []int{} {} ; go f(m, g) }
var a, b, c = time.Now(), rand.Int(), os.Args
var now = time.Now
`
	if err := os.WriteFile(filepath.Join(dir, "x.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	findings, err := impurities(dir)
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Join(findings, "\n")
	for _, want := range []string{"imports math/rand", "imports os", "time.Now", "range over the map m", "range over the map g", "goroutine"} {
		if !strings.Contains(all, want) {
			t.Errorf("%q is missing in\n%s", want, all)
		}
	}
	if strings.Count(all, "time.Now") != 2 || strings.Count(all, "range over") != 2 {
		t.Errorf("wrong number of findings in\n%s", all)
	}
}

func impurities(dir string) ([]string, error) {
	allowed := []string{"bufio", "bytes", "cmp", "context", "crypto/sha256", "encoding/binary", "encoding/hex", "encoding/json",
		"errors", "fmt", "io", "iter", "maps", "slices", "strings", "sync", "time",
		"github.com/hashicorp/go-memdb", "github.com/tunemesh/tunemesh/api", "github.com/tunemesh/tunemesh/internal/human", "github.com/tunemesh/tunemesh/scheduler"}
	timeFuncs := []string{"Now", "Since", "Until", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker", "Sleep"}
	fset := token.NewFileSet()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	var findings []string
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
		for _, i := range f.Imports {
			if path := strings.Trim(i.Path.Value, `"`); !slices.Contains(allowed, path) {
				findings = append(findings, fmt.Sprintf("%s imports %s, want only %v", fset.Position(i.Pos()), path, allowed))
			}
		}
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", exportData)}
	if _, err := config.Check(dir, fset, files, info); err != nil {
		return nil, err
	}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.RangeStmt:
				if _, ok := info.Types[n.X].Type.Underlying().(*types.Map); ok {
					findings = append(findings, fmt.Sprintf("%s: range over the map %s", fset.Position(n.Pos()), types.ExprString(n.X)))
				}
			case *ast.GoStmt:
				findings = append(findings, fmt.Sprintf("%s: a goroutine", fset.Position(n.Pos())))
			case *ast.Ident:
				if o := info.Uses[n]; o != nil && o.Pkg() != nil && o.Pkg().Path() == "time" && slices.Contains(timeFuncs, o.Name()) {
					if fn, ok := o.(*types.Func); ok && fn.Signature().Recv() == nil {
						findings = append(findings, fmt.Sprintf("%s: time.%s", fset.Position(n.Pos()), o.Name()))
					}
				}
			}
			return true
		})
	}
	return findings, nil
}

// exportData returns the compiled types of a package, which the go command finds.
func exportData(path string) (io.ReadCloser, error) {
	out, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path).Output()
	if err != nil {
		return nil, fmt.Errorf("go list -export %s: %w", path, err)
	}
	return os.Open(strings.TrimSpace(string(out)))
}
