package hub

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// choose returns the files to download: first the small ones, then the weights. For a sharded
// model weights is nil, because the index, which is one of the first files, lists them.
func (d *download) choose(all []file) (first, weights []file, err error) {
	byName := indexByName(all)
	repo := d.source.Repo
	if d.source.File != "" {
		f, ok := byName[d.source.File]
		if ok {
			return nil, []file{f}, nil
		}
		if list := ggufs(all); list != "" {
			return nil, nil, &Error{Message: fmt.Sprintf("%s has no file %s", repo, d.source.File), Hint: "its GGUF files are " + list}
		}
		return nil, nil, &Error{Message: fmt.Sprintf("%s has no file %s, and no other GGUF file", repo, d.source.File),
			Hint: "use the whole model, hf:" + repo}
	}
	if _, ok := byName["config.json"]; !ok {
		if list := ggufs(all); list != "" {
			return nil, nil, &Error{Message: fmt.Sprintf("%s contains GGUF files", repo),
				Hint: fmt.Sprintf("choose one with hf:%s/FILE.gguf: %s", repo, list)}
		}
		if _, ok := byName["adapter_config.json"]; ok {
			return nil, nil, &Error{Message: repo + " is a PEFT adapter, not a whole model",
				Hint: "pull its base model; base_model_name_or_path in its adapter_config.json has the name"}
		}
		return nil, nil, &Error{Message: repo + " has no config.json, so it is not a Transformers model",
			Hint: "look for the model in another repository"}
	}
	_, hasJSON := byName["tokenizer.json"]
	_, hasPieces := byName["tokenizer.model"]
	_, hasWords := byName["vocab.txt"] // of BERT
	if !hasJSON && !hasPieces && !hasWords {
		return nil, nil, &Error{Message: repo + " has neither tokenizer.json nor tokenizer.model",
			Hint: "look for the model in another repository; other tokenizers are not supported"}
	}
	for _, f := range all {
		if f, ok := byName[f.Name]; ok && small.MatchString(f.Name) && (f.Name != "tokenizer.model" || !hasJSON) {
			first = append(first, f)
		}
	}
	if f, ok := byName[weightsName]; ok {
		return first, []file{f}, nil
	}
	index, ok := byName[indexName]
	if !ok {
		return nil, nil, &Error{Message: fmt.Sprintf("%s has neither %s nor %s, and only safetensors are supported",
			repo, weightsName, indexName), Hint: d.hintOtherWeights(all)}
	}
	return append(first, index), nil, nil
}

// hintOtherWeights returns the hint for a repository without safetensors.
func (d *download) hintOtherWeights(all []file) string {
	if list := ggufs(all); list != "" {
		return fmt.Sprintf("choose one of its GGUF files with hf:%s/FILE.gguf: %s", d.source.Repo, list)
	}
	return fmt.Sprintf("check if a pull request adds safetensors (hf:%s@refs/pr/NUMBER), or load the model with Transformers, save it with save_pretrained(DIR) and import DIR", d.source.Repo)
}

// shards returns the files that the index lists.
func (d *download) shards(all []file) ([]file, error) {
	names, err := readIndex(filepath.Join(d.dir, indexName))
	if err != nil {
		return nil, err
	}
	byName := indexByName(all)
	var out []file
	for _, name := range names {
		f, ok := byName[name]
		if !ok || path.Base(name) != name {
			return nil, &Error{Message: fmt.Sprintf("%s lists the shard %s, which is missing", indexName, name),
				Hint: "the upload of this revision is incomplete: choose another one with hf:" + d.source.Repo + "@REVISION, or tell its owner"}
		}
		out = append(out, f)
	}
	return out, nil
}

// indexByName maps names to files. It omits names that lead out of the folder.
func indexByName(all []file) map[string]file {
	out := map[string]file{}
	for _, f := range all {
		if local(f.Name) {
			out[f.Name] = f
		}
	}
	return out
}

// ggufs lists up to 20 GGUF files.
func ggufs(all []file) string {
	var names []string
	for _, f := range all {
		if strings.HasSuffix(f.Name, ".gguf") && len(names) < 20 {
			names = append(names, f.Name)
		}
	}
	return strings.Join(names, ", ")
}

// readIndex returns the names of the files in an index, sorted.
func readIndex(path string) ([]string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var index struct {
		Map map[string]string `json:"weight_map"`
	}
	if len(raw) > maxIndex || json.Unmarshal(raw, &index) != nil || len(index.Map) == 0 {
		return nil, &Error{Message: indexName + " lists no shards", Hint: "the upload of this revision is incomplete: choose another one, or tell its owner"}
	}
	var out []string
	for _, name := range index.Map {
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out, nil
}
