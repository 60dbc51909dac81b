package cli_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// fakeLoad loads models that answer with all messages they get. A model whose folder has the file
// "single" was trained on single questions.
func fakeLoad(_ context.Context, r app.LoadRequest) ([]app.Talker, error) {
	for _, dir := range []string{r.Base, r.Adapter, r.Full} {
		if st, err := os.Stat(dir); dir != "" && (err != nil || !st.IsDir()) {
			return nil, fmt.Errorf("there is no folder %s", dir)
		}
	}
	_, err := os.Stat(filepath.Join(r.Base, "single"))
	out := []app.Talker{echo{name: r.Name, single: err == nil}}
	if r.WithBase {
		out = append(out, echo{name: "base", single: err == nil})
	}
	return out, nil
}

type echo struct {
	name   string
	single bool
}

func (e echo) SingleQuestions() bool { return e.single }
func (e echo) Close() error          { return nil }

func (e echo) Answer(ctx context.Context, q app.Conversation, piece func(string)) (app.Answer, error) {
	last := q.Messages[len(q.Messages)-1].Content
	switch last {
	case "fail":
		return app.Answer{}, errors.New("it failed")
	case "long":
		piece(" begun")
		this, err := os.FindProcess(os.Getpid())
		if err == nil {
			err = this.Signal(os.Interrupt) // the user presses Ctrl-C
		}
		if err != nil {
			return app.Answer{}, err
		}
		<-ctx.Done()
		return app.Answer{}, ctx.Err()
	}
	piece(" " + e.name)
	for _, m := range q.Messages {
		piece(fmt.Sprintf(" %s:%s", m.Role[:1], strings.ReplaceAll(m.Content, " ", "_")))
	}
	return app.Answer{Tokens: 5, CutOff: last == "cut"}, nil
}

// folder returns a folder with files, which have their own names as content.
func folder(t *testing.T, files ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "model")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// A conversation keeps its history until /clear. A stopped answer stays in it as far as it came.
func TestAConversationKeepsItsHistory(t *testing.T) {
	r := cmdline{t: t, stdin: strings.NewReader("one\n\ntwo\n/clear\nlong\nthree")}.run("chat", folder(t), "--system", "S")
	want := `model s:S u:one
model s:S u:one a:_model_s:S_u:one u:two
begun
model s:S u:long a:_begun u:three
`
	if r.code != 0 || r.out != want {
		t.Errorf("exit code %d, %s\n got %q\nwant %q", r.code, r.err, r.out, want)
	}
}

// A model that was trained on single questions sees only the last one.
func TestSingleQuestionsAreAskedAlone(t *testing.T) {
	r := cmdline{t: t, stdin: strings.NewReader("one\ntwo\n")}.run("chat", folder(t, "single"), "--system", "S")
	if want := "model s:S u:one\nmodel s:S u:two\n"; r.code != 0 || r.out != want {
		t.Errorf("exit code %d, %s, %q; want %q", r.code, r.err, r.out, want)
	}
}

func TestOneQuestion(t *testing.T) {
	l := cmdline{t: t}
	if r := l.run("chat", folder(t), "hello there"); r.code != 0 || r.out != "model u:hello_there\n" {
		t.Errorf("exit code %d, %s, %q", r.code, r.err, r.out)
	}
	if r := l.run("chat", folder(t), "hello", "--json"); r.code != 0 || r.out != `{"answer":" model u:hello","question":"hello"}`+"\n" {
		t.Errorf("exit code %d, %s, %q", r.code, r.err, r.out)
	}
	if r := l.run("chat", folder(t), "cut"); r.code != 0 || !strings.Contains(r.err, "(cut off after 5 tokens; see --max-tokens)") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
	if r := l.run("chat", folder(t), "fail"); r.code != app.ExitInternal || !strings.Contains(r.err, "it failed") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
}

// stored returns artifacts whose contents are their names.
func stored(m *fakeMesh, names ...string) (files []api.Artifact) {
	for _, name := range names {
		m.bytes[name] = name
		files = append(files, api.Artifact{Name: name, Size: int64(len(name)), SHA256: sha(name)})
	}
	return files
}

// The tuned model of a job is downloaded with its base model, once, and compared with it.
func TestTheTunedModelOfAJobAnswers(t *testing.T) {
	m, cache := demoMesh(), t.TempDir()
	m.objects = map[string][]api.Artifact{"files of tunemesh-mini": stored(m, "config.json", "model.safetensors")}
	m.artifacts = nil
	for _, f := range stored(m, "adapter/adapter_config.json", "adapter/adapter_model.safetensors") {
		m.artifacts = append(m.artifacts, api.StageArtifact{Stage: "training", Artifact: f})
	}
	for _, name := range []string{jobID, "support tickets", "sup"} {
		r := cmdline{t: t, mesh: m}.run("chat", name, "hi", "--base", "--cache-dir", cache)
		if want := "tuned  support tickets u:hi\nbase   base u:hi\n"; r.code != 0 || r.out != want {
			t.Errorf("exit code %d, %s, %q; want %q", r.code, r.err, r.out, want)
		}
		m.bytes = nil // from the second time on, nothing is downloaded
	}
	if got := strings.Fields(tree(t, cache)); len(got) != 4 {
		t.Errorf("the cache has %v", got)
	}
}

// The adapter of a job does not fit a base model that has been replaced since.
func TestAReplacedBaseModelIsNotUsed(t *testing.T) {
	m := demoMesh()
	m.objects = map[string][]api.Artifact{"files of tunemesh-mini": stored(m, "model.safetensors")}
	m.artifacts = []api.StageArtifact{{Stage: "training", Artifact: stored(m, "adapter/adapter_config.json")[0]},
		{Stage: "export", Artifact: stored(m, "model_card.json")[0]}}
	for sum, code := range map[string]int{sha("model.safetensors"): 0, "another": app.ExitRefused} {
		m.bytes["model_card.json"] = `{"base_model":{"weights_sha256":"` + sum + `"}}`
		r := cmdline{t: t, mesh: m}.run("chat", jobID, "hi", "--cache-dir", t.TempDir())
		if r.code != code || code != 0 && !strings.Contains(r.err, "the base model tunemesh-mini was replaced after job "+jobID) {
			t.Errorf("%s: exit code %d, %s", sum, r.code, r.err)
		}
	}
}

// An adapter in a folder finds its base model in the mesh.
func TestAnAdapterInAFolderAnswers(t *testing.T) {
	m, dir := demoMesh(), folder(t)
	m.objects = map[string][]api.Artifact{"files of mini": stored(m, "config.json")}
	if err := os.WriteFile(filepath.Join(dir, "adapter_config.json"), []byte(`{"base_model_name_or_path":"mini"}`), 0o644); err != nil {
		t.Fatal(err)
	}
	l := cmdline{t: t, mesh: m}
	if r := l.run("chat", dir, "hi", "--cache-dir", t.TempDir()); r.code != 0 || r.out != "model u:hi\n" {
		t.Errorf("exit code %d, %s, %q", r.code, r.err, r.out)
	}
	if r := l.run("chat", dir, "hi", "--model", folder(t)); r.code != 0 {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
	if r := l.run("chat", dir, "hi", "--model", "other"); r.code != app.ExitRefused ||
		!strings.Contains(r.err, "the mesh has no base model other for the adapter") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
}

func TestAWrongChatIsRefusedWithAHint(t *testing.T) {
	m := demoMesh()
	m.artifacts = nil
	l := cmdline{t: t, mesh: m}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, app.ExitUsage, "missing JOB, MODEL or FOLDER"},
		{[]string{"nobody"}, app.ExitRefused, "no job or model is named nobody"},
		{[]string{filepath.Join(folder(t, "a.gguf"), "a.gguf")}, app.ExitUsage, "is a file, not a folder"},
		{[]string{"./nowhere"}, app.ExitUsage, "there is no folder ./nowhere"},
		{[]string{folder(t), "--base"}, app.ExitUsage, "is a base model itself"},
		{[]string{folder(t), "--temperature", "-1"}, app.ExitUsage, "invalid --temperature -1"},
		{[]string{folder(t), "--max-tokens", "0"}, app.ExitUsage, "invalid --max-tokens 0"},
		{[]string{folder(t), "--precision", "q3"}, app.ExitUsage, `unknown --precision "q3"`},
		{[]string{"job_01JDCK9999999999999999RUN0"}, app.ExitRefused, "has no tuned model yet"},
		{[]string{"job_01JDCK8888888888888888FA10"}, app.ExitRefused, "has no tuned model"},
	} {
		r := l.run(append([]string{"chat"}, c.args...)...)
		if r.code != c.code || !strings.Contains(r.err, c.want) || !strings.Contains(r.err, "Hint: ") {
			t.Errorf("%v: exit code %d, %s; want %d, %q", c.args, r.code, r.err, c.code, c.want)
		}
	}
}
