package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
)

var services = []string{"controlplane", "nodeagent", "dev"}

const settingsHead = `# Settings of servers and nodes

These settings are for ` + "`tunemesh controlplane`, `nodeagent` and `dev`" +
	`, the commands that keep running. What a job does is set elsewhere: [job settings](config.md).

## Three ways to set them

| | |
|---|---|
| a flag | ` + "`--data-dir /srv/tunemesh`" + ` |
| a variable | ` + "`TUNEMESH_DATA_DIR=/srv/tunemesh`" + ` |
| a line in the file | ` + "`data_dir: /srv/tunemesh`" + ` |

A flag counts more than a variable, and a variable more than the file. An empty variable counts as not set.

` + "```sh" + `
tunemesh config example nodeagent     # prints a file to start with
tunemesh config show --effective      # says each value, and where it comes from
` + "```" + `

A service of the system has an environment of its own. This shows what it uses: ` +
	"`sudo tunemesh config show --pid $(systemctl show -P MainPID tunemesh-nodeagent)`" + `

**The file** is ` +
	"`/etc/tunemesh/controlplane.yaml`, `nodeagent.yaml` or `dev.yaml`. If there is one in `~/.config/tunemesh`, it is read instead. `--config FILE` or `TUNEMESH_CONFIG`" +
	` name another one. A wrong name in it stops the start, with the line and the name that you probably meant. Changes count from the next start of the service.

Two services can share a file. What is in a section counts for that service only:

` + "```yaml" + `
log_format: json
controlplane:
  data_dir: /srv/tunemesh/controlplane
nodeagent:
  server: [https://10.0.0.5:7700, https://10.0.0.6:7700]
  label: {room: 3.14, team: speech}
` + "```" + `

**Lists** are separated by commas in a variable: ` +
	"`TUNEMESH_SERVER=https://10.0.0.5:7700,https://10.0.0.6:7700`, `TUNEMESH_LABEL=room=3.14,team=speech`" + `. If an entry contains a comma, write the list as in the file.

**Secrets** have a variable, and a setting with the path of a file that contains nothing else. They are never shown. The Redis URL may contain a password: if you write it into the settings file, let only the service read that file.

| the secret itself | or the path of a file with it |
|---|---|
`

// The page is generated from the flags, so it cannot be wrong or out of date.
func TestTheSettingsPageIsUpToDate(t *testing.T) {
	var secrets, tables strings.Builder
	seen := map[string]bool{}
	for _, name := range services {
		cmd, _, err := newRoot().Find([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		s := settings.Service{Name: name, Flags: cmd.Flags()}
		fmt.Fprintf(&tables, "\n## %s\n\n| setting | default | meaning |\n|---|---|---|\n", s.Name)
		for _, f := range s.Described() {
			if f.Secret != "" && !seen[f.Secret] {
				seen[f.Secret] = true
				fmt.Fprintf(&secrets, "| `%s` | `%s` |\n", f.Secret, f.Name)
			}
			value := "-"
			if f.Default != "" {
				value = "`" + f.Default + "`"
			}
			fmt.Fprintf(&tables, "| `%s` | %s | %s |\n", f.Name, value, strings.ReplaceAll(f.Usage, "|", "\\|"))
		}
	}
	want := settingsHead + secrets.String() + "\nThis page is generated from the code: `TUNEMESH_UPDATE=1 go test -run SettingsPage ./cmd/tunemesh`\n" + tables.String()
	const path = "../../docs/settings.md"
	if os.Getenv("TUNEMESH_UPDATE") != "" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || string(have) != want {
		t.Errorf("docs/settings.md is out of date (%v): run TUNEMESH_UPDATE=1 go test -run SettingsPage ./cmd/tunemesh", err)
	}
}

// Every setting of a real service can be written in the file, whatever the type of its flag.
func TestAFileCanContainEverySetting(t *testing.T) {
	for _, name := range services {
		example := line(t.Context(), "config", "example", name).out
		path := filepath.Join(t.TempDir(), "all.yaml")
		if err := os.WriteFile(path, []byte(regexp.MustCompile(`(?m)^#(\S)`).ReplaceAllString(example, "$1")), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, one := range shown(t, name, "--effective", "--", "--config", path) {
			if one.Source != settings.FromFile {
				t.Errorf("%s of %s comes from %s %s", one.Name, name, one.Source, one.Where)
			}
		}
	}
}

// shown runs `tunemesh config show`.
func shown(t *testing.T, args ...string) (list []settings.Setting) {
	t.Helper()
	r := line(t.Context(), append([]string{"config", "show", "--json"}, args...)...)
	if json.Unmarshal([]byte(r.out), &list) != nil || len(list) == 0 {
		t.Fatalf("config show %v: exit code %d, %s", args, r.code, r.err)
	}
	return list
}

func TestAServiceDoesNotStartWithAMistakeInItsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "all.yaml")
	if err := os.WriteFile(path, []byte("log_level: info\nlog_fromat: json\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range services {
		if r := line(t.Context(), name, "--config", path); r.code != app.ExitUsage ||
			!strings.Contains(r.err, path+":2") || !strings.Contains(r.err, "did you mean log_format?") {
			t.Errorf("%s: exit code %d, %s", name, r.code, r.err)
		}
	}
}

func TestTheSettingsOfARunningServiceAreThoseItWasStartedWith(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	cmd := exec.Command("sh", "nodeagent", "--name", "anna")
	cmd.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(cmd.Dir, "nodeagent"), []byte("echo; read wait"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd.Env = []string{"TUNEMESH_DATA_DIR=/srv/agent", "TUNEMESH_CONFIG=" + os.DevNull}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	// Linux shows the arguments only a moment after the start.
	if _, err := stdout.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	pid := strconv.Itoa(cmd.Process.Pid)
	want := []settings.Setting{
		{Service: "nodeagent", Name: "data_dir", Value: "/srv/agent", Source: settings.FromEnvironment, Where: "TUNEMESH_DATA_DIR"},
		{Service: "nodeagent", Name: "name", Value: "anna", Source: settings.FromFlag, Where: "--name"},
	}
	if got := shown(t, "--pid", pid); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
	_ = stdin.Close()
	_ = cmd.Wait() // read fails at the end of its input
	if r := line(t.Context(), "config", "show", "--pid", pid); r.code != app.ExitUsage {
		t.Error("a process that has ended has settings")
	}
}
