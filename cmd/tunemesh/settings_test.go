package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
)

const settingsHead = `# Settings of servers and nodes

These settings are for ` + "`tunemesh controlplane`, `nodeagent` and `dev`" + `, the commands that keep running. What a job does is set elsewhere: [job settings](config.md).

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

A service of the system has an environment of its own. This shows what it uses: ` + "`sudo tunemesh config show --pid $(systemctl show -P MainPID tunemesh-nodeagent)`" + `

**The file** is ` + "`/etc/tunemesh/controlplane.yaml`, `nodeagent.yaml` or `dev.yaml`. If there is one in `~/.config/tunemesh`, it is read instead. `--config FILE` or `TUNEMESH_CONFIG`" + ` name another one. A wrong name in it stops the start, with the line and the name that you probably meant. Changes count from the next start of the service.

Two services can share a file. What is in a section counts for that service only:

` + "```yaml" + `
log_format: json
controlplane:
  data_dir: /srv/tunemesh/controlplane
nodeagent:
  server: [https://10.0.0.5:7700, https://10.0.0.6:7700]
  label: {room: 3.14, team: speech}
` + "```" + `

**Lists** are separated by commas in a variable: ` + "`TUNEMESH_SERVER=https://10.0.0.5:7700,https://10.0.0.6:7700`, `TUNEMESH_LABEL=room=3.14,team=speech`" + `. If an entry contains a comma, write the list as in the file.

**Secrets** have a variable, and a setting with the path of a file that contains nothing else. They are never shown. The Redis URL may contain a password: if you write it into the settings file, let only the service read that file.

| the secret itself | or the path of a file with it |
|---|---|
`

// The page is generated from the flags, so it cannot be wrong or out of date.
func TestTheSettingsPageIsUpToDate(t *testing.T) {
	var secrets, tables strings.Builder
	seen := map[string]bool{}
	for _, s := range newServices(newControlPlane(), newNodeAgent(), newDev()) {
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
	for i := range 3 {
		s := newServices(newControlPlane(), newNodeAgent(), newDev())
		var b strings.Builder
		if err := s[i].Example(&b); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "all.yaml")
		if err := os.WriteFile(path, []byte(regexp.MustCompile(`(?m)^#(\S)`).ReplaceAllString(b.String(), "$1")), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("TUNEMESH_CONFIG", path)
		applied, err := s.apply(s[i].Name, os.Environ())
		if err != nil {
			t.Errorf("%s: %v", s[i].Name, err)
		}
		for _, one := range applied.Settings {
			if one.Source != settings.FromFile {
				t.Errorf("%s of %s comes from %s %s", one.Name, s[i].Name, one.Source, one.Where)
			}
		}
	}
}

func TestAServiceDoesNotStartWithAMistakeInItsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "all.yaml")
	if err := os.WriteFile(path, []byte("log_level: info\nlog_fromat: json\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"controlplane", "nodeagent", "dev"} {
		if r := line(t.Context(), name, "--config", path); r.code != app.ExitUsage || !strings.Contains(r.err, path+":2") || !strings.Contains(r.err, "did you mean log_format?") {
			t.Errorf("%s: exit code %d, %s", name, r.code, r.err)
		}
	}
}

func TestTheSettingsOfARunningServiceAreThoseItWasStartedWith(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	const script = "echo; read wait"
	cmd := exec.Command("sh", "-c", script, "nodeagent") // sh -c SCRIPT NAME
	cmd.Env = []string{"TUNEMESH_DATA_DIR=/srv/agent"}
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
	name, flags, environ, err := running(cmd.Process.Pid)
	if err != nil || !slices.Equal(name, []string{"-c"}) || !slices.Equal(flags, []string{script, "nodeagent"}) || !slices.Equal(environ, cmd.Env) {
		t.Errorf("got %q, %q and %q (%v)", name, flags, environ, err)
	}
	_ = stdin.Close()
	_ = cmd.Wait() // read fails at the end of its input
	if _, _, _, err := running(cmd.Process.Pid); err == nil {
		t.Error("a process that has ended has settings")
	}
}
