// Package helm checks the Helm chart without a cluster. The suite install applies it to a real one.
package helm

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const (
	kubernetes  = "v1.34.2"
	kubeconform = "github.com/yannh/kubeconform/cmd/kubeconform@v0.8.0"
)

func render(t *testing.T, values ...string) (string, error) {
	t.Helper()
	helm, err := exec.LookPath("helm")
	if err != nil {
		t.Skip("needs helm: micromamba create -c conda-forge kubernetes-helm")
	}
	args := []string{"template", "tunemesh", "tunemesh"}
	for _, v := range values {
		args = append(args, "--set", v)
	}
	out, err := exec.Command(helm, args...).CombinedOutput()
	return string(out), err
}

// Each object that the chart can make has only fields that Kubernetes knows.
func TestTheChartIsValid(t *testing.T) {
	text, err := render(t, "s3.endpoint=minio:9000", "s3.publicEndpoint=s3.example.org:443",
		"s3.tls=true", "servers.count=5", "servers.storageClass=fast", "api.ollamaURL=http://ollama:11434",
		"launcher.enabled=true", "launcher.stage.priorityClassName=low", "launcher.stage.nodeSelector.pool=gpu",
		"ingress.enabled=true", "ingress.host=tunemesh.example.org", "ingress.tlsSecret=tls",
		"agents.gpu.replicas=2", "agents.gpu.nodeSelector.pool=gpu", "agents.gpu.tolerations[0].operator=Exists",
		"agents.all.kind=DaemonSet", "agents.all.resources.requests.cpu=1", "agents.all.resources.limits.cpu=2",
		"networkPolicy.apiFrom[0].ipBlock.cidr=10.0.0.0/8")
	if err != nil {
		t.Fatalf("helm: %v\n%s", err, text)
	}
	cmd := exec.Command("go", "run", kubeconform, "-strict", "-summary",
		"-schema-location", schemas(t)+"/{{.ResourceKind}}{{.KindSuffix}}.json")
	cmd.Stdin = strings.NewReader(text)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Skipped: 0") {
		t.Errorf("kubeconform: %v\n%s", err, out)
	}
}

func TestWrongValuesAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		"":                                       "endpoint",
		"s3.endpoint=https://minio:9000":         "endpoint",
		"s3.endpoint=minio:9000,servers.count=4": "count",
		"s3.endpoint=minio:9000,servers.replicas=3":               "replicas",
		"s3.endpoint=minio:9000,ingress.enabled=true":             "host",
		"s3.endpoint=minio:9000,agents.cpu.kind=Job":              "kind",
		"s3.endpoint=minio:9000,api.resources.limits.memory=4G B": "memory",
	} {
		out, err := render(t, values)
		if err == nil || !strings.Contains(out, want) {
			t.Errorf("%q: %v, the message must name %s:\n%.500s", values, err, want, out)
		}
	}
}

// schemas returns a folder with a strict JSON schema of each kind of object, made from the description of
// the API in Kubernetes' own module.
func schemas(t *testing.T) string {
	t.Helper()
	cmd := exec.Command("go", "mod", "download", "-json", "k8s.io/kubernetes@"+kubernetes)
	cmd.Dir = t.TempDir()
	out, err := cmd.Output()
	var module struct{ Dir string }
	if err != nil || json.Unmarshal(out, &module) != nil {
		t.Skipf("cannot get the module k8s.io/kubernetes: %v\n%s", err, out)
	}
	data, err := os.ReadFile(filepath.Join(module.Dir, "api/openapi-spec/swagger.json"))
	if err != nil {
		t.Fatal(err)
	}
	var api struct {
		Definitions map[string]map[string]any `json:"definitions"`
	}
	if err := json.Unmarshal(data, &api); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	save := func(name string, v any) {
		data, err := json.Marshal(v)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+".json"), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range api.Definitions {
		strict(d)
	}
	api.Definitions["io.k8s.apimachinery.pkg.api.resource.Quantity"] = map[string]any{"type": []string{"string", "number"}}
	save("definitions", api)
	for _, d := range api.Definitions {
		kinds, _ := d["x-kubernetes-group-version-kind"].([]any)
		for _, k := range kinds {
			k := k.(map[string]any)
			group, _, _ := strings.Cut(k["group"].(string), ".")
			name := k["kind"].(string)
			if group != "" {
				name += "-" + group
			}
			save(strings.ToLower(name+"-"+k["version"].(string)), d)
		}
	}
	return dir
}

// strict makes a schema refuse unknown fields, and points its references to the common file.
func strict(v any) {
	switch v := v.(type) {
	case map[string]any:
		if ref, ok := v["$ref"].(string); ok {
			v["$ref"] = strings.Replace(ref, "#/definitions/", "definitions.json#/definitions/", 1)
		}
		if _, open := v["additionalProperties"]; v["type"] == "object" && !open {
			if _, ok := v["properties"].(map[string]any); ok {
				v["additionalProperties"] = false
			}
		}
		if v["format"] == "int-or-string" {
			delete(v, "format")
			v["type"] = []string{"integer", "string"}
		}
		for _, part := range v {
			strict(part)
		}
	case []any:
		for _, part := range v {
			strict(part)
		}
	}
}
