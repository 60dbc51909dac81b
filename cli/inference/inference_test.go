package inference

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
)

// ran is the result of a command line.
type ran struct {
	code     int
	out, err string
}

func newRoot() *cobra.Command {
	root := &cobra.Command{Use: "tunemesh"}
	root.AddCommand(Command(api.Version{}))
	return root
}

// line runs a command line in this process.
func line(ctx context.Context, args ...string) ran {
	var out, said bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&said)
	code := app.Run(ctx, root, args, &said)
	return ran{code, out.String(), strings.Join(strings.Fields(said.String()), " ")}
}

// miniFolder writes the bundled model to a folder.
func miniFolder(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "mini")
	if err := os.CopyFS(dir, bundled.Mini()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// `inference serve` reports usage errors with a hint before it loads a model.
func TestUsageErrorsOfInferenceServeAreExplained(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	mini, empty := miniFolder(t), t.TempDir()
	fit := filepath.Join(t.TempDir(), "tuned", "adapter")
	if err := adapter.Save(fit, adapter.NewConfig("another-model", 2, 4, 0, false, []string{"q_proj"}), []adapter.Tensor{
		{Name: adapter.NameA("model.layers.0.self_attn.q_proj"), Rows: 2, Cols: 4, Data: make([]float32, 8)},
		{Name: adapter.NameB("model.layers.0.self_attn.q_proj"), Rows: 4, Cols: 2, Data: make([]float32, 8)},
	}); err != nil {
		t.Fatal(err)
	}
	mute := miniFolder(t)
	if err := os.Remove(filepath.Join(mute, "tokenizer.json")); err != nil {
		t.Fatal(err)
	}
	bare := filepath.Join(t.TempDir(), "bare")
	if err := os.MkdirAll(bare, 0o700); err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(filepath.Join(fit, adapter.ConfigName))
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{filepath.Join(bare, adapter.ConfigName): config,
		filepath.Join(empty, "model.gguf"): []byte("GGUF")} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, c := range []struct{ args, want string }{
		{"", "missing JOB, MODEL or FOLDER"},
		{"--model /no/such/folder", "the base model /no/such/folder does not exist"},
		{"--model " + empty, "has no config.json Hint: a model folder contains"},
		{"--model " + filepath.Dir(mini), "did you mean " + mini + "?"},
		{"--model " + mute, "the base model " + mute + " has no tokenizer.json"},
		{"--model " + fit, "is an adapter, which needs its base model"},
		{"--model " + filepath.Join(empty, "model.gguf"), "is a GGUF file"},
		{"--model " + filepath.Join(mini, "config.json"), "is a file, want a folder"},
		{"--model " + mini + " --adapter /no/such/folder", "the adapter /no/such/folder does not exist"},
		{"--model " + mini + " --adapter " + empty, "has no adapter_config.json Hint: an adapter"},
		{"--model " + mini + " --adapter " + filepath.Dir(fit), "did you mean " + fit + "?"},
		{"--model " + mini + " --adapter " + mini, "is a whole model, not an adapter"},
		{"--model " + mini + " --adapter " + bare, "has no adapter_model.safetensors"},
		{"--model " + mini + " --adapter " + fit, "set --model to the base model that the adapter was trained on"},
		{"--model " + mini + " --full " + empty, "the tuned model " + empty + " has no config.json"},
		{"--model " + mini + " --adapter a --full b", "--adapter cannot be combined with --full"},
		{"--model " + mini + " --concurrent -3", "invalid --concurrent -3: want 1 or more"},
		{"--model " + mini + " --waiting 0", "invalid --waiting 0: want 1 or more"},
		{"--model " + mini + " --precision q3", `unknown --precision "q3" Hint: choose one of auto, stored`},
		{"--model " + mini + " --template nope", `unknown --template "nope" Hint: choose one of auto, alpaca`},
		{"--model " + mini + " more", "more cannot be combined with --model"},
		{"./no/folder", "there is no folder ./no/folder"},
		{"--model " + mini + " --addr nonsense", "cannot listen on nonsense"},
		{"--model " + mini + " --addr " + taken.Addr().String(), "another program already listens on " + taken.Addr().String()},
	} {
		// The last --addr counts. The other cases use any free port.
		args := append([]string{"inference", "serve", "--addr", "127.0.0.1:0"}, strings.Fields(c.args)...)
		if r := line(t.Context(), args...); r.code != app.ExitUsage ||
			!strings.Contains(r.err, c.want) || strings.Contains(r.err, "train it again") {
			t.Errorf("%s: exit code %d, %s; want %q", c.args, r.code, r.err, c.want)
		}
	}
}

// served serves the bundled model until the test ends, and then stops it like Ctrl-C.
func served(t *testing.T, more ...string) (addr string) {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	var out lineBuffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&out)
	ctx, interrupt := context.WithCancel(context.Background())
	ended := make(chan int, 1)
	go func() {
		ended <- app.Run(ctx, root, append([]string{"inference", "serve", "--model", miniFolder(t), "--addr", "127.0.0.1:0"}, more...), &out)
	}()
	t.Cleanup(func() {
		interrupt()
		if code := <-ended; code != 0 {
			t.Errorf("after Ctrl-C: exit code %d, %s", code, out.String())
		}
	})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if _, after, ok := strings.Cut(out.String(), "generate --addr "); ok {
			addr, _, _ = strings.Cut(after, " ")
			return addr
		}
		if time.Now().After(deadline) {
			t.Fatalf("nothing is served: %s", out.String())
		}
	}
}

// lineBuffer is a buffer for concurrent use.
type lineBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lineBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lineBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// An invalid request has the documented exit code and an error that names the flag. With
// --json the error is a document.
func TestAnInvalidGenerateRequestIsExplained(t *testing.T) {
	addr := served(t)
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{}, app.ExitUsage, "missing TEXT"},
		{[]string{"a", "b"}, app.ExitUsage, "unexpected argument \"b\""},
		{[]string{"a", "--max-tokens", "-5"}, app.ExitUsage, "invalid --max-tokens -5: want 1 or more"},
		{[]string{"a", "--max-tokens", "many"}, app.ExitUsage, "many"},
		{[]string{"a", "--temperature", "-1"}, app.ExitUsage, "--temperature is -1, want 0 to 100"},
		{[]string{"a", "--top-p", "0"}, app.ExitUsage, "invalid --top-p 0: want more than 0"},
		{[]string{"a", "--top-k", "-1"}, app.ExitUsage, "--top-k is -1"},
		{[]string{"a", "--stop", ""}, app.ExitUsage, "--stop has an empty string"},
		{[]string{"a", "--raw", "--system", "b"}, app.ExitUsage, "--raw cannot be combined with --system"},
		{[]string{"a\xffb"}, app.ExitUsage, "the text is not valid UTF-8: the first invalid byte is at offset 1"},
		{[]string{"a", "--system", "\xff"}, app.ExitUsage, "the text is not valid UTF-8"},
		{[]string{"a", "--addr", "nonsense"}, app.ExitUsage, `invalid --addr "nonsense"`},
		{[]string{"a", "--addr", "127.0.0.1:1"}, app.ExitUnreachable, "no service is running at 127.0.0.1:1"},
		{[]string{strings.Repeat("long ", 600)}, app.ExitRefused, "has only 512, including the answer: shorten the prompt by"},
		{[]string{"", "--raw"}, app.ExitRefused, "the prompt is empty"},
	} {
		for _, asJSON := range []bool{false, true} {
			args := append([]string{"inference", "generate", "--addr", addr}, c.args...)
			if asJSON {
				args = append(args, "--json")
			}
			r := line(t.Context(), args...)
			if said := strings.ReplaceAll(r.err, "\\", ""); r.code != c.code ||
				!strings.Contains(said, c.want) || strings.Contains(said, "rpc error") || r.out != "" {
				t.Errorf("%.60q: exit code %d, %.200s, %q; want %d, %q", args, r.code, r.err, r.out, c.code, c.want)
			}
			var p struct{ Title string }
			if err := json.Unmarshal([]byte(r.err), &p); asJSON != (err == nil && p.Title != "") {
				t.Errorf("%.60q: %s", args, r.err)
			}
		}
	}
	if r := line(t.Context(), "inference", "generate", "--addr", addr, "--max-tokens", "1", "my printer"); r.code != 0 ||
		!strings.HasPrefix(r.err, "1 token,") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if r := line(ctx, "inference", "generate", "--addr", addr, "my printer"); r.code != app.ExitInterrupted || r.err != "Error: interrupted" {
		t.Errorf("after Ctrl-C: exit code %d, %s", r.code, r.err)
	}
}

// A different program at the address is reported as such, not as a missing service.
func TestAServiceOtherThanTunemeshIsReportedAsSuch(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			conn.Close()
		}
	})
	t.Cleanup(func() { l.Close(); all.Wait() })
	for _, verb := range [][]string{{"show"}, {"generate", "hello"}} {
		if r := line(t.Context(), append([]string{"inference", verb[0], "--addr", l.Addr().String()},
			verb[1:]...)...); r.code != app.ExitUnreachable || !strings.Contains(r.err, "does not respond like an inference service") {
			t.Errorf("%v: exit code %d, %s", verb, r.code, r.err)
		}
	}
}

// The loaded model is shown as text and as JSON.
func TestInferenceShowDescribesTheLoadedModel(t *testing.T) {
	addr := served(t)
	r := line(t.Context(), "inference", "show", "--addr", addr)
	for _, want := range []string{"Model         mini\n", "Context       512 tokens\n", "Precision     stored\n",
		"Memory        6.0 MiB for the weights, up to 1.5 MiB per request\n", "Adapter       none, this is a base model\n"} {
		if r.code != 0 || !strings.Contains(r.out, want) {
			t.Errorf("exit code %d, lacks %q:\n%s", r.code, want, r.out)
		}
	}
	var m shownModel
	if r := line(t.Context(), "inference", "show", "--addr", addr, "--json"); json.Unmarshal([]byte(r.out), &m) != nil ||
		m.Precision != "stored" || m.WeightBytes == 0 || m.Adapter != nil || m.Address != addr {
		t.Errorf("exit code %d, %s", r.code, r.out)
	}
	var out bytes.Buffer
	m.Adapter = &shownAdapter{BaseModel: "mini", Rank: 8, Alpha: 16, RSLoRA: true,
		TargetModules: []string{"q_proj", "v_proj"}, Parameters: 12345, Bytes: 49380}
	m.print(&out)
	if want := "Adapter LoRA for mini: rank 8, alpha 16, rsLoRA, on q_proj, v_proj; 12,345 parameters, 48 KiB Loaded"; !strings.Contains(
		strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("lacks %q:\n%s", want, out.String())
	}
}

// Only the user who started a service has its key, and that key goes to no other address.
func TestAServedModelAnswersOnlyThoseWithItsKey(t *testing.T) {
	file, other := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "other")
	first, again := line(t.Context(), "inference", "key", file), line(t.Context(), "inference", "key", file)
	if r := line(t.Context(), "inference", "key", other); first.code != 0 ||
		len(first.out) != 65 || first.out != again.out || r.out == first.out {
		t.Fatalf("one file has the sums %+v and %+v, and another one %+v", first, again, r)
	}
	shared, own := served(t, "--key-file", file), served(t)
	_, port, _ := net.SplitHostPort(own)
	if key, err := clientKey("", "elsewhere.example:"+port); key != "" || err != nil {
		t.Errorf("another machine would get the key %q, %v", key, err)
	}
	want := func(code int, args ...string) {
		t.Helper()
		for _, verb := range [][]string{{"inference", "show"}, {"inference", "generate", "--max-tokens", "1", "hello"}} {
			if r := line(t.Context(), append(verb, args...)...); r.code != code || code != 0 && !strings.Contains(r.err, "--key-file") {
				t.Errorf("%v %v: exit code %d, want %d: %s", verb, args, r.code, code, r.err)
			}
		}
	}
	want(0, "--addr", own)
	want(0, "--addr", "localhost:"+port)
	want(0, "--addr", shared, "--key-file", file)
	want(app.ExitRefused, "--addr", shared)
	want(app.ExitRefused, "--addr", own, "--key-file", file)
	want(app.ExitUsage, "--addr", shared, "--key-file", file+"-missing")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // another user
	want(app.ExitRefused, "--addr", own)
}
