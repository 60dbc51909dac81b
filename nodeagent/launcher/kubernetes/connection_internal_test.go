package kubernetes

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func kubeconfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The files of EKS and GKE name a program that prints a token.
func TestCredentialsCanComeFromAnotherProgram(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs the program echo")
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%q", r.Header.Get("Authorization"))
	}))
	defer server.Close()
	c, err := connect(kubeconfig(t, `
current-context: lab
contexts: [{name: lab, context: {cluster: lab, user: agent, namespace: training}}]
clusters: [{name: lab, cluster: {server: "`+server.URL+`", insecure-skip-tls-verify: true}}]
users:
- name: agent
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      interactiveMode: Never
      command: echo
      args: ['{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "printed"}}']
`))
	if err != nil {
		t.Fatal(err)
	}
	var got string
	if err := c.do(t.Context(), "GET", "/", nil, &got); err != nil || got != "Bearer printed" || c.namespace != "training" {
		t.Errorf("the server saw %q (error: %v), and the namespace is %q", got, err, c.namespace)
	}
}

func TestAnAgentNeverGuessesItsCluster(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBECONFIG", kubeconfig(t, `{current-context: a, contexts: [{name: a, context: {cluster: a}}],
  clusters: [{name: a, cluster: {server: "https://127.0.0.1:1"}}]}`))
	for file, want := range map[string]string{
		"":                                   "--kubeconfig",
		kubeconfig(t, "clusters: []"):        "no cluster for its current context",
		filepath.Join(t.TempDir(), "absent"): "absent",
	} {
		if _, err := connect(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("connect(%q): %v, want an error with %q", file, err, want)
		}
	}
}
