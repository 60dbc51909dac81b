package contract

import (
	"cmp"
	"slices"
	"strings"
)

// otherNames maps the names of settings in transformers, PEFT and TRL to ours.
var otherNames = map[string]string{
	"lr": "training.learning_rate", "num_train_epochs": "training.epochs", "num_epochs": "training.epochs",
	"per_device_train_batch_size": "training.batch_size", "gradient_accumulation_steps": "training.gradient_accumulation",
	"r": "training.rank", "lora_r": "training.rank", "lora_rank": "training.rank",
	"lora_alpha": "training.alpha", "lora_dropout": "training.dropout",
	"lr_scheduler_type": "training.schedule", "save_steps": "training.checkpoint_steps", "early_stopping": "training.early_stopping_patience",
	"max_seq_length": "preprocessing.max_length", "max_seq_len": "preprocessing.max_length", "cutoff_len": "preprocessing.max_length",
	"base_model": "model", "model_name_or_path": "model", "system_prompt": "instruction",
}

// maxTypo is the length in bytes beyond which a name is not a misspelling of any of ours. Comparing
// takes time that grows with the product of two lengths.
const maxTypo = 128

// Suggest returns settings that a user may have meant by an unknown one, the best first.
func Suggest(unknown string) []string {
	if len(unknown) > maxTypo {
		return nil
	}
	if _, name, _ := cutLast(unknown); otherNames[strings.ToLower(name)] != "" {
		return []string{otherNames[strings.ToLower(name)]}
	}
	type candidate struct {
		path     string
		distance int
	}
	var found []candidate
	_, name, nested := cutLast(unknown)
	for _, path := range paths() {
		_, last, _ := cutLast(path)
		far := distance(strings.ToLower(unknown), path)
		if near := distance(strings.ToLower(name), last); !nested || near < far {
			far = min(far, near+1) // the right name in another section
		}
		if len(name) > 3 && strings.Contains(last, strings.ToLower(name)) { // rate for learning_rate
			far = min(far, 2)
		}
		if far <= max(1, min(len(name)/3, 3)) || far <= 2 && len(name) > 3 {
			found = append(found, candidate{path, far})
		}
	}
	slices.SortStableFunc(found, func(a, b candidate) int { return cmp.Compare(a.distance, b.distance) })
	var out []string
	for _, c := range found {
		if c.distance == found[0].distance && len(out) < 3 {
			out = append(out, c.path)
		}
	}
	return out
}

// paths returns the paths of all settings and of their sections.
func paths() []string {
	var out []string
	for _, f := range Fields() {
		if section, _, nested := cutLast(f.Path); nested && !slices.Contains(out, section) {
			out = append(out, section)
		}
		out = append(out, f.Path)
	}
	return out
}

// cutLast splits a path before its last part.
func cutLast(path string) (before, last string, nested bool) {
	i := strings.LastIndexByte(path, '.')
	if i < 0 {
		return "", path, false
	}
	return path[:i], path[i+1:], true
}

// Nearest returns those of the names that a user may have meant by an unknown one.
func Nearest(unknown string, names []string) []string {
	if len(unknown) > maxTypo {
		return nil
	}
	unknown = strings.ToLower(unknown)
	var out []string
	nearest := max(1, min(len(unknown)/3, 3))
	for _, name := range names {
		far := distance(unknown, name)
		if len(unknown) > 2 && (strings.Contains(name, unknown) || strings.Contains(unknown, name)) {
			far = min(far, nearest)
		}
		if slices.Equal(letters(unknown), letters(name)) { // nmae for name
			far = 1
		}
		if far < nearest {
			nearest, out = far, nil
		}
		if far == nearest {
			out = append(out, name)
		}
	}
	return out
}

// letters returns the bytes of a word in alphabetical order.
func letters(s string) []byte { return slices.Sorted(slices.Values([]byte(s))) }

// distance returns how many letters must be added, removed or replaced to turn a into b
// (Levenshtein).
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := corner
			if a[i] != b[j] {
				change++
			}
			corner = row[j+1]
			row[j+1] = min(change, row[j]+1, corner+1)
		}
	}
	return row[len(b)]
}
