package rules

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

const module = "github.com/tunemesh/tunemesh/"

type pkg struct {
	ImportPath string
	Doc        string
	Imports    []string
	GoFiles    []string
}

var listPackages = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Doc,Imports,GoFiles", "./...")
	cmd.Dir, cmd.Stderr = "../..", os.Stderr
	return cmd.Output()
})

func packages(t *testing.T) []pkg {
	t.Helper()
	out, err := listPackages()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	d := json.NewDecoder(bytes.NewReader(out))
	for {
		var p pkg
		if err := d.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		p.ImportPath = strings.TrimPrefix(p.ImportPath, module)
		all = append(all, p)
	}
	if len(all) < 10 {
		t.Fatalf("go list found only %d packages", len(all))
	}
	return all
}

// within reports whether a package is dir or lies below it.
func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, dir+"/")
}

// mayImport lists, for each folder, the only other packages of ours that the packages in it
// may import. The longest matching folder counts. Packages below one folder may import each
// other.
var mayImport = map[string][]string{
	"api":          {},
	"api/client":   {"api"},
	"api/contract": {},
	"cli":          {"api", "internal/results"},
	"cli/accounts": {"api", "cli/app", "cli/format", "cli/table"},
	"cli/ai":       {"api", "cli/app", "cli/disk", "cli/format", "cli/jobconfig", "internal/assistant"},
	"cli/app":      {"api", "cli/format", "cli/table", "cli/view", "internal/assistant"},
	"cli/backups":  {"api", "cli/app", "cli/disk", "cli/format", "cli/table"},
	"cli/cluster":  {"api", "cli/app", "cli/disk", "cli/format", "cli/table"},
	"cli/datasets": {"api", "cli/app", "cli/disk", "cli/format", "cli/jobconfig", "cli/table", "internal/assistant"},
	"cli/disk":     {"api", "cli/app"},
	"cli/doctor":   {"api", "cli/app", "cli/settings", "nodeagent", "trainer/plan", "trainer/trial"},
	"cli/engine":   {"api", "cli/app", "cli/settings", "nodeagent/capability", "trainer/engine"},
	"cli/inference": {"api", "cli/app", "cli/format", "cli/table", "cli/talk",
		"trainer/inference", "trainer/lm/memory", "trainer/lm/template", "trainer/tuned"},
	"cli/jobconfig": {"api", "cli/app", "cli/disk"},
	"cli/jobs": {"api", "cli/ai", "cli/app", "cli/datasets", "cli/disk",
		"cli/format", "cli/jobconfig", "cli/summary", "cli/table", "cli/view", "cli/watch"},
	"cli/models": {"api", "cli/app", "cli/disk", "cli/format", "cli/table"},
	"cli/nodes":  {"api", "cli/app", "cli/format", "cli/table", "cli/view"},
	"cli/service": {"api", "cli", "controlplane", "nodeagent", "examples",
		"internal/mesh", "internal/release", "internal/tracing", "trainer/bundled", "trainer/lm/memory"},
	"cli/talk": {"api", "cli/app", "cli/disk", "cli/format", "cli/table"},
	"cli/trainer": {"api", "cli/app", "internal/tracing", "trainer/builtin",
		"trainer/importer", "trainer/lm/ner", "trainer/stage/preprocessing"},
	"cli/upgrade": {"api", "cli/app", "cli/settings", "internal/release", "nodeagent"},
	"cli/watch":   {"api", "cli/app", "cli/format", "cli/view"},
	"cmd": {"api", "cli", "controlplane", "nodeagent/launcher",
		"trainer/builtin", "trainer/stage/preprocessing", "trainer/trial"},
	"controlplane": {"api", "internal/connlimit", "api/contract", "internal/mesh", "scheduler"},
	"controlplane/accounts": {"api", "controlplane/audit", "controlplane/auth",
		"controlplane/problem", "controlplane/quota", "controlplane/state", "internal/connlimit"},
	"controlplane/advice": {"api", "controlplane/planning", "controlplane/problem",
		"controlplane/reader", "controlplane/state", "internal/assistant", "internal/results", "trainer/plan"},
	"controlplane/artifacts": {"api"},
	"controlplane/attempts": {"api", "controlplane/artifacts", "controlplane/auth", "controlplane/events",
		"controlplane/planning", "controlplane/problem", "controlplane/state", "controlplane/uploads"},
	"controlplane/auth":      {"controlplane/problem", "internal/connlimit", "api"},
	"controlplane/consensus": {"controlplane/state"},
	"controlplane/dispatch":  {"api", "controlplane/state", "scheduler", "internal/tracing"},
	"controlplane/events":    {"api"},
	"controlplane/live":      {"api", "controlplane/catalog", "controlplane/events", "controlplane/problem", "controlplane/state"},
	"controlplane/metrics":   {"api", "controlplane/state"},
	"controlplane/quota":     {"api", "controlplane/artifacts", "controlplane/problem", "controlplane/state"},
	"controlplane/catalog":   {"api", "controlplane/problem", "controlplane/secrets", "controlplane/state", "internal/results"},
	"controlplane/inspect":   {"api", "controlplane/problem", "controlplane/reader", "controlplane/state", "trainer/plan"},
	"controlplane/planning": {"api", "controlplane/catalog", "controlplane/problem",
		"controlplane/reader", "controlplane/secrets", "controlplane/state", "scheduler", "trainer/plan"},
	"controlplane/problem": {"api", "controlplane/shape"},
	"controlplane/reader":  {"api", "internal/assistant", "api/contract", "trainer/plan"},
	"controlplane/rest":    {"api", "controlplane", "internal", "scheduler", "trainer/plan", "ui"},
	"controlplane/secrets": {"api"},
	"controlplane/serve":   {"api", "controlplane/problem"},
	"controlplane/shape":   {"api"},
	"controlplane/state":   {"api", "scheduler"},
	"controlplane/trust":   {},
	"controlplane/uploads": {"api", "controlplane/artifacts", "controlplane/auth",
		"controlplane/problem", "controlplane/quota", "controlplane/state"},
	"controlplane/wording": {"api", "internal/assistant"},
	"deploy":               {},
	"examples":             {},
	"internal/assistant":   {"api", "api/contract", "trainer/data", "trainer/plan"},
	"internal/atomicfile":  {},
	"internal/connlimit":   {},
	"internal/failpoint":   {},
	"internal/filehash":    {},
	"internal/human":       {},
	"internal/lists":       {},
	"internal/mesh":        {"internal/connlimit"},
	"internal/release":     {},
	"internal/results":     {"api", "api/contract"},
	"internal/tracing":     {},
	"internal/wait":        {},
	"nodeagent":            {"api", "api/contract", "internal/tracing"},
	"nodeagent/exporter":   {"api", "internal/connlimit", "nodeagent"},
	"scheduler":            {"api"},
	"test": {"api", "internal/assistant", "api/contract", "deploy", "cli",
		"controlplane", "nodeagent", "internal/mesh", "trainer", "trainer/bundled", "examples", "scheduler"},
	"tools":             {"internal/release"},
	"trainer/builtin":   {"api/contract", "trainer/bundled", "trainer/inference", "trainer/stage"},
	"trainer/bundled":   {},
	"trainer/data":      {"api/contract"},
	"trainer/engine":    {"api/contract", "trainer/lm"},
	"trainer/importer":  {"trainer/lm"},
	"trainer/inference": {"api/contract", "trainer/lm", "trainer/plan", "trainer/tuned"},
	"trainer/lm":        {},
	"trainer/plan":      {"api/contract", "trainer/lm/adapter"},
	"trainer/stage":     {"api/contract", "trainer/data", "trainer/engine", "trainer/lm", "trainer/plan", "trainer/tuned"},
	"trainer/trial":     {"api/contract", "trainer/bundled", "trainer/engine", "trainer/lm/model"},
	"trainer/tuned":     {"api/contract", "trainer/lm"},
	"ui":                {},
}

// helpers may be imported by every package.
var helpers = []string{"internal/atomicfile", "internal/failpoint",
	"internal/filehash", "internal/human", "internal/lists", "internal/wait"}

// folderOf returns the folder in mayImport that a package belongs to, or "".
func folderOf(path string) string {
	best := ""
	for dir := range mayImport {
		if within(path, dir) && len(dir) > len(best) {
			best = dir
		}
	}
	return best
}

func TestPackagesImportOnlyWhatTheyMay(t *testing.T) {
	for _, p := range packages(t) {
		home := folderOf(p.ImportPath)
		if home == "" {
			t.Errorf("package %s is in no folder of mayImport: add it, and explain it in docs/architecture.md", p.ImportPath)
			continue
		}
		for _, imported := range p.Imports {
			target, ours := strings.CutPrefix(imported, module)
			if !ours || within(target, home) || slices.ContainsFunc(helpers, func(h string) bool { return within(target, h) }) {
				continue
			}
			if !slices.ContainsFunc(mayImport[home], func(allowed string) bool { return within(target, allowed) }) {
				t.Errorf("%s imports %s, which packages in %s may not", p.ImportPath, target, home)
			}
		}
	}
}

// Go forbids cycles only between packages. Between folders, they hide which one builds on which.
func TestTheTrainerDoesNotImportTheAssistant(t *testing.T) {
	for folder, allowed := range mayImport {
		if within(folder, "trainer") && slices.ContainsFunc(allowed, func(dir string) bool { return within("internal/assistant", dir) }) {
			t.Errorf("mayImport lets %s import the assistant, which builds on the trainer", folder)
		}
	}
}

func TestNoStageImportsALaterOne(t *testing.T) {
	at := func(path string) int {
		return slices.IndexFunc(api.KindNames(), func(s string) bool { return within(path, "trainer/stage/"+s) })
	}
	seen := 0
	for _, p := range packages(t) {
		if at(p.ImportPath) < 0 {
			continue
		}
		seen++
		for _, imported := range p.Imports {
			if at(strings.TrimPrefix(imported, module)) > at(p.ImportPath) {
				t.Errorf("%s imports the later stage %s", p.ImportPath, imported)
			}
		}
	}
	if want := len(api.DefaultPipeline().Stages); seen < want {
		t.Errorf("found %d stages, want at least %d", seen, want)
	}
}

// soleImporters lists, for each large dependency, the only folders that may import it.
var soleImporters = map[string][]string{
	"github.com/hashicorp/raft":           {"controlplane/consensus"},
	"github.com/hashicorp/go-memdb":       {"controlplane/state"},
	"go.etcd.io/bbolt":                    {"controlplane/consensus"},
	"github.com/hashicorp/memberlist":     {"internal/mesh"},
	"github.com/hashicorp/nomad/api":      {"nodeagent/launcher/nomad"},
	"github.com/minio/minio-go/v7":        {"controlplane/artifacts"},
	"github.com/redis/go-redis/v9":        {"controlplane/events/redis"},
	"github.com/versity/versitygw":        {"controlplane/artifacts/s3server"},
	"github.com/gofiber/fiber/v3":         {"controlplane/artifacts/s3server"},
	"github.com/danielgtaylor/huma/v2":    {"controlplane/rest"},
	"github.com/NVIDIA/go-nvml":           {"nodeagent/capability"},
	"github.com/dlclark/regexp2":          {"trainer/lm/tokenizer"},
	"github.com/parquet-go/parquet-go":    {"trainer/data/table"},
	"github.com/ardanlabs/jinja":          {"trainer/lm/template/jinja"},
	"github.com/charmbracelet/x/ansi":     {"cli"},
	"gonum.org/v1/plot":                   {"trainer/stage/export"},
	"k8s.io":                              {"nodeagent/launcher/kubernetes"},
	"go.opentelemetry.io/otel":            {"internal/tracing"},
	"google.golang.org/grpc":              {"trainer/inference", "test/memnet"},
	"github.com/spf13/cobra":              {"cli", "cmd"},
	"github.com/prometheus/client_golang": {"controlplane", "nodeagent/exporter"},
	"aead.dev/minisign":                   {"internal/release", "tools/dist"},
	"filippo.io/age":                      {"api/snapshot/sealed"},
	"github.com/golang-jwt/jwt/v5":        {"controlplane/auth"},
	"github.com/coreos/go-oidc/v3":        {"controlplane/auth/openid"},
	"github.com/zitadel/oidc/v3":          {"controlplane/auth/openid/openidtest"},
	"github.com/anishathalye/porcupine":   {"test/invariant"},
	"github.com/dustin/go-humanize":       {"internal/human"},
	"github.com/ollama/ollama":            {"controlplane/wording"},
}

func TestLargeDependenciesHaveOneImporter(t *testing.T) {
	for _, p := range packages(t) {
		for _, imported := range p.Imports {
			for dependency, importers := range soleImporters {
				if within(imported, dependency) && !slices.ContainsFunc(importers, func(d string) bool { return within(p.ImportPath, d) }) {
					t.Errorf("%s imports %s, which only %s may", p.ImportPath, imported, strings.Join(importers, ", "))
				}
			}
		}
	}
}

// What other programs may import must drag nothing else in.
func TestAPIAndContractHaveNoDependencies(t *testing.T) {
	for _, p := range packages(t) {
		if p.ImportPath != "api" && p.ImportPath != "api/contract" {
			continue
		}
		for _, imported := range p.Imports {
			if strings.Contains(strings.SplitN(imported, "/", 2)[0], ".") && imported != module+"internal/atomicfile" {
				t.Errorf("%s imports %s: only the standard library and atomicfile are allowed", p.ImportPath, imported)
			}
		}
	}
}

// pure packages do no I/O and know no time and no chance: the same input gives the same result.
// purity_test.go checks it.
var pure = []string{"controlplane/catalog", "controlplane/planning",
	"controlplane/state", "internal/assistant", "scheduler", "trainer/plan"}

func TestEveryPackageHasADocComment(t *testing.T) {
	banned := []string{"util", "utils", "common", "helpers", "misc"}
	for _, p := range packages(t) {
		if len(p.GoFiles) > 0 && len(p.Doc) < 20 {
			t.Errorf("package %s has no doc comment", p.ImportPath)
		}
		for _, part := range strings.Split(p.ImportPath, "/") {
			if slices.Contains(banned, part) {
				t.Errorf("package %s: the name %q says nothing", p.ImportPath, part)
			}
		}
	}
}
