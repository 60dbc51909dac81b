package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/data/table/parquettest"
)

// addModel registers the bundled model's tokenizer with other rules or another template. It uses the API,
// because `model import` would refuse most of them.
func addModel(t *testing.T, c *client.Client, name, part, rules, template string) {
	t.Helper()
	files := map[string]string{"model.safetensors": name}
	for _, file := range []string{"config.json", "tokenizer.json", "tokenizer_config.json"} {
		data, err := fs.ReadFile(bundled.Mini(), file)
		var document map[string]json.RawMessage
		if err != nil || json.Unmarshal(data, &document) != nil {
			t.Fatal(file, err)
		}
		document["name"], _ = json.Marshal(name) // a file that another model has would need a proof
		if part != "" && file == "tokenizer.json" {
			document[part] = json.RawMessage(rules)
		}
		data, _ = json.Marshal(document)
		files[file] = string(data)
	}
	if template != "" {
		files["chat_template.jinja"] = template
	}
	manifest := api.ModelManifest{Architecture: "LlamaForCausalLM"}
	for file, data := range files {
		manifest.Files = append(manifest.Files,
			api.ModelFile{Name: file, Size: int64(len(data)), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(data)))})
	}
	places, err := c.RequestModelUploads(t.Context(), name, manifest.Files)
	for _, p := range places {
		if err == nil {
			err = c.Put(t.Context(), p, strings.NewReader(files[p.Name]))
		}
	}
	if err == nil {
		_, err = c.CreateModel(t.Context(), name, manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestHostileFilesCannotHarmTheServer(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	t.Parallel()
	mesh := startMesh(t, "--preview-memory-mib", "128", "--preview-cpu-time", "2s")
	c := client.New(client.Config{Servers: []string{mesh.url}, Token: mesh.token})
	upload := func(name string, data []byte) string {
		d, err := c.UploadDataset(t.Context(), name, bytes.NewReader(data), int64(len(data)))
		if err != nil {
			t.Fatal(err)
		}
		return d.ID
	}
	expect := func(path, body string, status int, want string) {
		t.Helper()
		if got, said := mesh.post(t, path, body); got != status || !strings.Contains(string(said), want) {
			t.Errorf("%s %s: status %d, %.400s\nwant %d, %q", path, body, got, said, status, want)
		}
	}
	preview := func(dataset, model string, status int, want string) {
		t.Helper()
		expect("datasets/"+dataset+"/preview", `{"samples":1,"config":{"model":"`+model+`"}}`, status, want)
	}

	// The parser refuses these two, so they are bad files like any other.
	preview(upload("nested.parquet", parquettest.Nested(100_000)), "", 200, "nested more than 100 levels")
	preview(upload("decimal.parquet", parquettest.Decimal(20_000_000)), "", 200, "digits after the point")

	// Only the limits stop these, on every route that reads a dataset.
	const memory = "cannot read list.parquet within the server's limit of 128 MiB of memory"
	list := upload("list.parquet", parquettest.LongList(1<<30))
	preview(list, "", 422, memory)
	expect("datasets/"+list+"/checks", `{}`, 422, memory)
	expect("ai/detect-task", `{"dataset_id":"`+list+`"}`, 422, memory)
	expect("ai/suggest-config", `{"dataset_id":"`+list+`"}`, 422, memory)
	preview(upload("footer.parquet", parquettest.DeepFooter(3_000_000)), "", 422, "of memory")
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	_, _ = z.Write(append([]byte("PAR1"), make([]byte, 80<<20)...))
	_ = z.Close()
	preview(upload("zeros.parquet.gz", packed.Bytes()), "", 422, "of disk space")

	var rows strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&rows, "%s! number %d,%c\n", strings.Repeat("z", 40), i, 'a'+i%2)
	}
	sound := upload("sound.csv", []byte("text,label\n"+rows.String()))
	double := `{"type":"Replace","pattern":{"String":"a"},"content":"aa"}`
	addModel(t, c, "grows", "normalizer", `{"type":"Sequence","normalizers":[`+strings.Repeat(double+",", 39)+double+`]}`, "")
	preview(sound, "grows", 422, "more than 32 times as long")
	// Each row stays below the limits of the tokenizer and of the template.
	addModel(t, c, "backtracks", "normalizer", `{"type":"Replace","pattern":{"Regex":"z{0,9}z{0,9}z{0,9}z{0,9}[xy]{9}"},"content":""}`, "")
	preview(sound, "backtracks", 422, "sound.csv with the tokenizer and chat template of model backtracks within the server's limit of 2s of processor time")
	addModel(t, c, "loops", "", "", "{% for i in range(300) %}{% for k in range(300) %}{% endfor %}{% endfor %}"+
		"{% for m in messages %}<|im_start|>{{ m.role }}: {{ m.content }}<|im_end|>{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant: {% endif %}")
	preview(sound, "loops", 422, "of processor time")

	preview(sound, "", 200, `"rows":5000`)
	expect("ai/detect-task", `{"dataset_id":"`+sound+`"}`, 200, `"classification"`)
	expect("plans", `{"dataset_id":"`+sound+`"}`, 200, `"memory_bytes"`)
}
