//go:build linux

// Package kubetest starts a real Kubernetes API server with its controllers for tests. It has no
// kubelet: pods stay pending until a test sets their status.
package kubetest

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// serviceNetwork has the addresses of services.
const serviceNetwork = "10.96.0.0/16"

// Cluster is a running API server.
type Cluster struct {
	URL string
	// Token is that of an admin.
	Token string
	// Kubeconfig is a file for kubectl and helm.
	Kubeconfig string

	t      testing.TB
	dir    string
	client *http.Client
}

// Start starts etcd, the API server and the controllers. They end with the test.
func Start(t testing.TB) *Cluster {
	t.Helper()
	return start(t, "127.0.0.1")
}

func start(t testing.TB, host string) *Cluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "kube") // t.TempDir is too long for the names of sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	c := &Cluster{t: t, dir: dir, Token: rand.Text(), Kubeconfig: filepath.Join(dir, "kubeconfig"),
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}} // our own server on loopback
	t.Cleanup(c.client.CloseIdleConnections)
	c.keys()
	c.write("tokens.csv", c.Token+`,admin,1,"system:masters"`+"\n")
	etcd, peer, port := "http://"+freeAddr(t), "http://"+freeAddr(t), freePort(t)
	c.URL = "https://" + host + ":" + port
	c.write("kubeconfig", fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "%s", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: "%s"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`, c.URL, c.Token))
	c.run("etcd", "--data-dir", "etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	c.run("kube-apiserver", "--etcd-servers", etcd, "--secure-port", port, "--bind-address", host, "--cert-dir", "certs",
		"--service-account-issuer", "https://test", "--service-account-signing-key-file",
		"account.key", "--service-account-key-file", "account.pub",
		"--token-auth-file", "tokens.csv", "--kubelet-preferred-address-types", "InternalIP",
		"--authorization-mode", "RBAC", "--service-cluster-ip-range", serviceNetwork,
		// For APIs that pods serve, such as that of the metrics server.
		"--proxy-client-cert-file", "proxy.crt", "--proxy-client-key-file", "account.key", "--requestheader-client-ca-file",
		"proxy.crt", "--requestheader-allowed-names", "proxy", "--client-ca-file", "proxy.crt",
		"--requestheader-username-headers", "X-Remote-User", "--requestheader-group-headers",
		"X-Remote-Group", "--requestheader-extra-headers-prefix", "X-Remote-Extra-")
	deadline := time.Now().Add(2 * time.Minute)
	for {
		if _, err := c.Do(http.MethodGet, "/readyz", nil, nil); err == nil {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("the API server is not ready after two minutes: %v\n%s", err, c.log("kube-apiserver"))
		}
		time.Sleep(200 * time.Millisecond)
	}
	c.run("kube-controller-manager", "--kubeconfig", "kubeconfig", "--service-account-private-key-file",
		"account.key", "--use-service-account-credentials", "--root-ca-file", "certs/apiserver.crt",
		"--leader-elect=false", "--bind-address", "127.0.0.1", "--secure-port", freePort(t),
		"--cert-dir", "controllers", "--horizontal-pod-autoscaler-sync-period", "1s")
	c.Await("the default service account exists", func() bool {
		_, err := c.Do(http.MethodGet, "/api/v1/namespaces/default/serviceaccounts/default", nil, nil)
		return err == nil
	})
	return c
}

// Scheduler also starts the scheduler, which gives pods to nodes.
func (c *Cluster) Scheduler() {
	c.run("kube-scheduler", "--kubeconfig", "kubeconfig", "--leader-elect=false",
		"--bind-address", "127.0.0.1", "--secure-port", freePort(c.t), "--cert-dir", "scheduler")
}

// Do sends a request as admin. in and out may be nil.
func (c *Cluster) Do(method, path string, in, out any) (status int, err error) {
	var body io.Reader
	if in != nil {
		data, err := json.Marshal(in)
		if err != nil {
			return 0, err
		}
		body = bytes.NewReader(data)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, body)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Authorization", "Bearer "+c.Token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, data)
	}
	if err == nil && out != nil {
		err = json.Unmarshal(data, out)
	}
	return resp.StatusCode, err
}

// Run runs kubectl or helm against the cluster and returns what it prints.
func (c *Cluster) Run(program string, args ...string) (string, error) {
	cmd := exec.Command(Program(c.t, program), args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.Kubeconfig)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// Await waits until something is true.
func (c *Cluster) Await(what string, good func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !good(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("%s: not within three minutes", what)
		}
	}
}

func (c *Cluster) run(name string, args ...string) *exec.Cmd {
	c.t.Helper()
	cmd := exec.Command(Program(c.t, name), args...)
	cmd.Dir = c.dir
	log, err := os.Create(filepath.Join(c.dir, name+".log"))
	if err != nil {
		c.t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = log.Close()
	})
	return cmd
}

func (c *Cluster) log(name string) string {
	data, _ := os.ReadFile(filepath.Join(c.dir, name+".log"))
	return string(data[max(0, len(data)-3000):])
}

func (c *Cluster) write(name, text string) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// keys creates a key that signs the tokens of service accounts, and its certificate, with which the API
// server calls APIs that pods serve.
func (c *Cluster) keys() {
	c.t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		c.t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		c.t.Fatal(err)
	}
	proxy := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "proxy"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	certificate, err := x509.CreateCertificate(rand.Reader, proxy, proxy, &key.PublicKey, key)
	if err != nil {
		c.t.Fatal(err)
	}
	c.write("account.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	c.write("account.pub", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})))
	c.write("proxy.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})))
}

func freeAddr(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func freePort(t testing.TB) string {
	t.Helper()
	_, port, _ := strings.Cut(freeAddr(t), ":")
	return port
}
