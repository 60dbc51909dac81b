package settings_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/cli/settings"
)

// lab has the kinds of settings that there are.
type lab struct {
	dir, token, redis string
	join, read, env   []string
	label             map[string]string
	keep              time.Duration
	bootstrap         bool
	servers, agents   settings.Service
	folder            string
}

func newLab(t *testing.T, args ...string) *lab {
	t.Helper()
	l := &lab{folder: t.TempDir()}
	s := pflag.NewFlagSet("controlplane", pflag.ContinueOnError)
	s.StringVar(&l.dir, "data-dir", "/var/lib/lab", "`FOLDER` for the data")
	s.StringVar(&l.redis, "redis-url", "", "`URL` of a Redis server")
	s.StringSliceVar(&l.join, "join", nil, "`HOST:PORT` of another server")
	s.DurationVar(&l.keep, "events-keep-for", 0, "`TIME` to keep events")
	s.BoolVar(&l.bootstrap, "bootstrap", false, "start a new cluster")
	settings.SecretFile(s, &l.token, "token", "`FILE` with a token")
	a := pflag.NewFlagSet("nodeagent", pflag.ContinueOnError)
	a.StringToStringVar(&l.label, "label", nil, "label as `KEY=VALUE`")
	a.StringArrayVar(&l.read, "stage-read", nil, "`FOLDER` that stages may read")
	a.StringArrayVar(&l.env, "stage-env", nil, "variable as `NAME=VALUE`")
	settings.HideValues(a, "stage-env")
	l.servers, l.agents = settings.Service{Name: "controlplane", Flags: s}, settings.Service{Name: "nodeagent", Flags: a}
	l.servers.AddFlag()
	l.agents.AddFlag()
	if err := s.Parse(args); err != nil {
		t.Fatal(err)
	}
	return l
}

// file writes the file of a service.
func (l *lab) file(t *testing.T, service, text string) string {
	t.Helper()
	path := filepath.Join(l.folder, service+".yaml")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func (l *lab) apply(s settings.Service, environ ...string) (settings.Applied, error) {
	return s.Apply([]settings.Service{l.servers, l.agents},
		settings.Sources{Environ: environ, Folders: []string{"/nowhere", l.folder}, Others: []string{"TUNEMESH_WORKSPACE"}})
}

func from(a settings.Applied, name string) settings.Setting {
	i := slices.IndexFunc(a.Settings, func(s settings.Setting) bool { return s.Name == name })
	if i < 0 {
		return settings.Setting{}
	}
	return a.Settings[i]
}

func TestAFlagCountsMoreThanTheEnvironmentAndThatMoreThanTheFile(t *testing.T) {
	for _, c := range []struct {
		args, environ []string
		file, want    string
		source        settings.Source
		where         string
	}{
		{[]string{"--data-dir", "/flag"}, []string{"TUNEMESH_DATA_DIR=/variable"}, "data_dir: /file", "/flag", settings.FromFlag, "--data-dir"},
		{nil, []string{"TUNEMESH_DATA_DIR=/variable"}, "data_dir: /file", "/variable", settings.FromEnvironment, "TUNEMESH_DATA_DIR"},
		{nil, []string{"TUNEMESH_DATA_DIR="}, "# the disk\ndata_dir: /file", "/file", settings.FromFile, "controlplane.yaml:2"},
		{nil, nil, "", "/var/lib/lab", settings.Default, ""},
	} {
		l := newLab(t, c.args...)
		l.file(t, "controlplane", c.file)
		a, err := l.apply(l.servers, c.environ...)
		if got := from(a, "data_dir"); err != nil || l.dir != c.want || got.Value != c.want ||
			got.Source != c.source || !strings.HasSuffix(got.Where, c.where) {
			t.Errorf("%v %v %q: got %s, shown as %+v (%v), want %s from %s", c.args, c.environ, c.file, l.dir, got, err, c.want, c.source)
		}
	}
}

func TestListsAndLabelsWorkInEveryForm(t *testing.T) {
	want := func(how string, l *lab, err error) {
		t.Helper()
		if err != nil || !slices.Equal(l.read, []string{"/a", "/b"}) ||
			len(l.label) != 2 || l.label["room"] != "3.10" || l.label["gpu"] != "a=b,c" {
			t.Errorf("%s: got %q and %q (%v)", how, l.read, l.label, err)
		}
	}
	l := newLab(t)
	err := l.agents.Flags.Parse([]string{"--stage-read", "/a", "--stage-read", "/b", "--label", "room=3.10", "--label", `"gpu=a=b,c"`})
	want("flags", l, err)
	l = newLab(t)
	_, err = l.apply(l.agents, "TUNEMESH_STAGE_READ=/a, /b", `TUNEMESH_LABEL={"room": "3.10", "gpu": "a=b,c"}`)
	want("environment", l, err)
	for _, text := range []string{
		"stage_read: [/a, /b]\nlabel: {room: 3.10, gpu: 'a=b,c'}\n",
		"stage_read:\n- /a\n- /b\nlabel:\n- room=3.10\n- gpu=a=b,c\n",
		"stage_read: /a,/b\nnodeagent:\n  label:\n    room: 3.10\n    gpu: a=b,c\n",
	} {
		l = newLab(t)
		l.file(t, "nodeagent", text)
		_, err = l.apply(l.agents)
		want(text, l, err)
	}
}

func TestServicesCanShareAFile(t *testing.T) {
	l := newLab(t)
	path := l.file(t, "both", "controlplane:\n  data_dir: /srv/server\nnodeagent:\n  label: {room: 1}\n")
	_, err := l.apply(l.servers, "TUNEMESH_CONFIG="+path)
	_, other := l.apply(l.agents, "TUNEMESH_CONFIG="+path)
	if err != nil || other != nil || l.dir != "/srv/server" || l.label["room"] != "1" {
		t.Errorf("got %q and %q (%v, %v)", l.dir, l.label, err, other)
	}
}

func TestMistakesInTheFileAreErrorsWithTheirLine(t *testing.T) {
	for text, want := range map[string]string{
		"data_dir: /a\ndata_dri: /b":                 `controlplane.yaml:2: controlplane has no setting "data_dri"; did you mean data_dir?`,
		"data-dir: /a":                               "did you mean data_dir?",
		"control_plane:\n  data_dir: /a":             "did you mean controlplane?",
		"\nlabel: {a: b}":                            "controlplane.yaml:2: label is a setting of nodeagent",
		"nodeagent:\n  lable: {a: b}":                `controlplane.yaml:2: nodeagent has no setting "lable"; did you mean label?`,
		"data_dir: /a\nbootstrap: true\ndata_dir: b": "controlplane.yaml:3: data_dir is already set on line 1",
		"events_keep_for: 3 days":                    "controlplane.yaml:1: events_keep_for: want a time such as 90s or 24h",
		"bootstrap: maybe":                           "want true or false",
		"data_dir:":                                  "there is no value",
		"data_dir: [a, b]":                           "want a single value",
		"join: {a: b}":                               "want a list",
		"data_dir":                                   "want settings as NAME: VALUE",
		"a: b\n---\nc: d":                            "only one document",
		"data_dir: a: b":                             "not valid YAML: mapping values are not allowed",
	} {
		l := newLab(t)
		l.file(t, "controlplane", text)
		if _, err := l.apply(l.servers); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	l := newLab(t)
	if _, err := l.apply(l.servers, "TUNEMESH_EVENTS_KEEP_FOR=long"); err == nil ||
		!strings.Contains(err.Error(), "TUNEMESH_EVENTS_KEEP_FOR") {
		t.Errorf("a wrong variable gives %v", err)
	}
	if _, err := l.apply(l.servers, "TUNEMESH_CONFIG=/nowhere.yaml"); err == nil {
		t.Error("a file that was named and does not exist is ignored")
	}
}

func TestAllMistakesAreReportedAtOnce(t *testing.T) {
	for text, want := range map[string][]string{
		"data_dri: /b\njion: [a]":                 {"controlplane.yaml:1: ", "controlplane.yaml:2: "},
		"bootstrap: maybe\nevents_keep_for: long": {"controlplane.yaml:1: ", "controlplane.yaml:2: "},
	} {
		l := newLab(t)
		l.file(t, "controlplane", text)
		_, err := l.apply(l.servers)
		for _, place := range want {
			if err == nil || !strings.Contains(err.Error(), place) {
				t.Errorf("%q: want a mistake at %s, got %v", text, place, err)
			}
		}
	}
}

func TestAValueThatIsNotOneOfTheChoicesIsRefused(t *testing.T) {
	l := newLab(t)
	settings.OneOf(l.servers.Flags, "redis-url", "none", "local", "shared")
	for value, want := range map[string]string{"local": "", "Shared": "",
		"other": `controlplane.yaml:1: redis_url: want none, local or shared, not "other"`} {
		l.file(t, "controlplane", "redis_url: "+value)
		l.servers.Flags.Lookup("redis-url").Changed = false
		if _, err := l.apply(l.servers); (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: want %q, got %v", value, want, err)
		}
	}
}

func TestVariablesThatLookLikeASettingAreReported(t *testing.T) {
	l := newLab(t)
	a, err := l.apply(l.servers, "TUNEMESH_DATADIR=/a", "TUNEMESH_LABELS=a=b",
		"TUNEMESH_LABEL=a=b", "TUNEMESH_TOKEN=x", "TUNEMESH_WORKSPACE=lab",
		"TUNEMESH_PORT=tcp://10.0.0.1:7700", "TUNEMESH_TOKEN_SERVICE_HOST=10.0.0.1", "PATH=/bin")
	want := []string{"the variable TUNEMESH_DATADIR has no effect; did you mean TUNEMESH_DATA_DIR?",
		"the variable TUNEMESH_LABELS has no effect; did you mean TUNEMESH_LABEL?"}
	if err != nil || !slices.Equal(a.Warnings, want) {
		t.Errorf("got %q (%v), want %q", a.Warnings, err, want)
	}
}

func TestSecretsAreNeverShown(t *testing.T) {
	l := newLab(t)
	l.file(t, "controlplane", "redis_url: redis+sentinel://lab:hush/?@10.0.0.1/mesh?sentinel_password=hush&addr=10.0.0.2\n")
	l.file(t, "nodeagent", "stage_env: {HF_TOKEN: hush, DSN: hush}\n")
	servers, err := l.apply(l.servers, "TUNEMESH_TOKEN=hush")
	agents, other := l.apply(l.agents)
	if err != nil || other != nil || !strings.Contains(l.redis, "hush") || !slices.Contains(l.env, "HF_TOKEN=hush") {
		t.Fatalf("got %q and %q (%v, %v)", l.redis, l.env, err, other)
	}
	for _, s := range append(servers.Settings, agents.Settings...) {
		if strings.Contains(s.Value+s.Where, "hush") {
			t.Errorf("shown: %+v", s)
		}
	}
	if got := from(servers, "token"); got.Source != settings.FromEnvironment || got.Value != "(hidden)" {
		t.Errorf("the token is shown as %+v", got)
	}
	if len(servers.Warnings) != 1 || !strings.Contains(servers.Warnings[0], "chmod") {
		t.Errorf("a password that everybody can read gives %q", servers.Warnings)
	}
	for _, text := range []string{"token: hush", "data_dir: *hush", "token_file: [hush",
		"events_keep_for: {a: hush}", "hush", "redis_url: [hush]", "- hush"} {
		l := newLab(t)
		l.file(t, "controlplane", text)
		if _, err := l.apply(l.servers); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: got %v, want an error without the secret", text, err)
		}
	}
}

// The token itself in the environment counts more than the file that the settings name, but not more
// than the flag.
func TestASecretInTheEnvironmentCountsMoreThanItsFileInTheSettings(t *testing.T) {
	l := newLab(t)
	l.file(t, "controlplane", "token_file: /etc/token\n")
	if _, err := l.apply(l.servers, "TUNEMESH_TOKEN=x"); err != nil || l.token != "" {
		t.Errorf("the file %q is used (%v)", l.token, err)
	}
	if _, err := l.apply(l.servers); err != nil || l.token != "/etc/token" {
		t.Errorf("without the variable, the file is %q (%v)", l.token, err)
	}
}

func TestTheExampleIsValidWhenAllItsLinesAreUsed(t *testing.T) {
	l := newLab(t)
	for _, s := range []settings.Service{l.servers, l.agents} {
		var b strings.Builder
		if err := s.Example(&b); err != nil {
			t.Fatal(err)
		}
		l.file(t, s.Name, b.String())
		if a, err := l.apply(s); err != nil ||
			slices.ContainsFunc(a.Settings, func(s settings.Setting) bool { return s.Source != settings.Default }) {
			t.Errorf("%s: the example changes %+v (%v)", s.Name, a.Settings, err)
		}
		l.file(t, s.Name, regexp.MustCompile(`(?m)^#(\S)`).ReplaceAllString(b.String(), "$1"))
		a, err := l.apply(s)
		if err != nil {
			t.Errorf("%s: %v in\n%s", s.Name, err, b.String())
		}
		for _, one := range a.Settings {
			if one.Source != settings.FromFile {
				t.Errorf("the example of %s lacks %s", s.Name, one.Name)
			}
		}
	}
}
