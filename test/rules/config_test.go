package rules

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

const configHead = `# Job settings

A job's ` + "`config`" + ` is a JSON object. Every field has a default. On the command line, set a field by its path: ` +
	"`--set training.rank=16`" +
	`. Unknown fields and invalid values are refused when you submit the job. If the pipeline has custom stages, unknown fields are allowed and passed on to them. Servers and nodes have [settings of their own](settings.md).

This page is generated from the code: ` + "`TUNEMESH_UPDATE=1 go test ./test/rules`" + `

| field | type | default | meaning |
|---|---|---|---|
`

var saysDefault = regexp.MustCompile(`[;:] default:? .*$`)

func TestEveryConfigFieldIsDocumented(t *testing.T) {
	var b strings.Builder
	b.WriteString(configHead)
	for _, f := range contract.Fields() {
		if f.Doc == "" {
			t.Errorf("config field %s has no doc tag", f.Path)
		}
		value := "-"
		if f.Default != "" {
			value = "`" + f.Default + "`"
		}
		doc := strings.ReplaceAll(saysDefault.ReplaceAllString(f.Doc, ""), "|", "\\|")
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", f.Path, f.Type, value, doc)
	}
	const path = "../../docs/config.md"
	if os.Getenv("TUNEMESH_UPDATE") != "" {
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(have) != b.String() {
		t.Error("docs/config.md is out of date: run TUNEMESH_UPDATE=1 go test ./test/rules")
	}
}
