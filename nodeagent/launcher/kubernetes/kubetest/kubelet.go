//go:build linux

package kubetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Gateway is this machine's address for the pods of StartReal.
const Gateway = "10.177.0.1"

const (
	bridge    = "tmkube0"
	pauseName = "localhost/pause:1"
)

// Real is a cluster with one real node: this machine.
type Real struct {
	*Cluster
	dns   *exec.Cmd
	hosts string // what dns knows
}

// StartReal also starts containerd, a kubelet, a proxy for services and DNS on this machine, so that pods
// run as anywhere. It needs root. pause is a program that waits until it is stopped.
func StartReal(t testing.TB, pause string) *Real {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("a real Kubernetes node needs root")
	}
	for program, source := range map[string]string{"containerd": "containerd", "runc": "runc", "dnsmasq": "dnsmasq-base",
		"ip": "iproute2", "iptables": "iptables", "/usr/lib/cni/bridge": "containernetworking-plugins"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("a real Kubernetes node needs %s: install Debian's package %s", program, source)
		}
	}
	Program(t, "kubelet")
	network(t)
	c := &Real{Cluster: start(t, Gateway)}
	c.Scheduler()
	socket := filepath.Join(c.dir, "containerd.sock")
	c.write("containerd.toml", fmt.Sprintf(`version = 2
root = "%[1]s/containers"
state = "%[1]s/running"
[grpc]
  address = "%[2]s"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "%[3]s"
  # Some machines do not let root lower this value.
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "%[1]s/net"
`, c.dir, socket, pauseName))
	if err := os.Mkdir(filepath.Join(c.dir, "net"), 0o700); err != nil {
		t.Fatal(err)
	}
	c.write("net/10-pods.conflist",
		fmt.Sprintf(
			`{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "%s", "isGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "dataDir": "%s/addresses", "ranges": [[{"subnet": "10.177.0.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}`,
			bridge, c.dir))
	c.write("kubelet.yaml", fmt.Sprintf(`apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failSwapOn: false
failCgroupV1: false
containerRuntimeEndpoint: unix://%s
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDomain: cluster.local
clusterDNS: [%s]
address: %[2]s
port: %s
healthzPort: 0
podLogsDir: %[4]s/logs
readOnlyPort: 0
evictionHard: {memory.available: 50Mi, nodefs.available: 1%%, imagefs.available: 1%%}
enforceNodeAllocatable: []
`, socket, Gateway, freePort(t), c.dir))
	t.Cleanup(c.unmount)
	t.Cleanup(func() { openFirewall(Program(t, "kube-proxy")) })
	c.run("containerd", "-c", "containerd.toml")
	t.Cleanup(c.stopContainers)
	c.Await("containerd answers", func() bool { _, err := c.ctr("version"); return err == nil })
	c.Image(pauseName, pause)
	c.run("kubelet", "--config", "kubelet.yaml", "--kubeconfig", "kubeconfig", "--root-dir",
		filepath.Join(c.dir, "kubelet"), "--cert-dir", "kubelet-certs", "--hostname-override", nodeName, "--node-ip", Gateway)
	c.run("kube-proxy", "--kubeconfig", "kubeconfig", "--hostname-override", nodeName, "--cluster-cidr", "10.177.0.0/24",
		"--conntrack-max-per-core", "0", "--healthz-bind-address", freeAddr(t), "--metrics-bind-address", freeAddr(t))
	c.resolve()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.look())
		}
	})
	c.Await("the node is ready", func() bool {
		out, err := c.Run("kubectl", "get", "nodes")
		return err == nil && strings.Contains(out, " Ready ")
	})
	return c
}

// look shows what the pods do, for a failed test.
func (c *Real) look() string {
	pods, _ := c.Run("kubectl", "get", "pods", "-A", "-o", "wide")
	events, _ := c.Run("kubectl", "get", "events", "-A", "--sort-by=.lastTimestamp")
	out := pods + events[max(0, len(events)-4000):]
	names, _ := c.Run("kubectl", "get", "pods", "-o", "name")
	for _, name := range strings.Fields(names) {
		log, _ := c.Run("kubectl", "logs", name, "--tail=15")
		out += "\n== " + name + "\n" + log
	}
	return out
}

// network creates the bridge of the pods.
func network(t testing.TB) {
	t.Helper()
	_ = exec.Command("ip", "link", "delete", bridge).Run() // of a test that was killed
	for _, args := range [][]string{{"link", "add", bridge, "type", "bridge"},
		{"addr", "add", Gateway + "/24", "dev", bridge}, {"link", "set", bridge, "up"},
		{"route", "add", serviceNetwork, "dev", bridge}} { // what is for a service that the proxy does not know yet must not leave this machine
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			t.Skipf("this machine does not allow a bridge for pods: %v\n%s", err, out)
		}
	}
	before := namespaces()
	t.Cleanup(func() {
		_ = exec.Command("ip", "link", "delete", bridge).Run()
		for _, name := range namespaces() {
			if !slices.Contains(before, name) {
				_ = exec.Command("ip", "netns", "delete", name).Run()
			}
		}
	})
}

// openFirewall removes the rules of the proxy and the kubelet, which both leave them behind.
func openFirewall(proxy string) {
	_ = exec.Command(proxy, "--cleanup").Run()
	for _, rule := range [][]string{{"-D", "INPUT", "-j", "KUBE-FIREWALL"},
		{"-D", "OUTPUT", "-j", "KUBE-FIREWALL"}, {"-F", "KUBE-FIREWALL"}, {"-X", "KUBE-FIREWALL"}} {
		_ = exec.Command("iptables", rule...).Run()
	}
	for _, table := range []string{"mangle", "nat", "filter"} {
		_ = exec.Command("iptables", "-t", table, "-X", "KUBE-IPTABLES-HINT").Run()
		_ = exec.Command("iptables", "-t", table, "-X", "KUBE-KUBELET-CANARY").Run()
	}
}

// namespaces returns the network namespaces of pods.
func namespaces() []string {
	paths, _ := filepath.Glob("/run/netns/cni-*")
	for i := range paths {
		paths[i] = filepath.Base(paths[i])
	}
	return paths
}

func (c *Real) ctr(args ...string) (string, error) {
	out, err := exec.Command("ctr",
		append([]string{"--timeout", "30s", "-a", filepath.Join(c.dir, "containerd.sock"), "-n", "k8s.io"}, args...)...).CombinedOutput()
	return string(out), err
}

// stopContainers ends what the kubelet has started. It has ended before.
func (c *Real) stopContainers() {
	out, _ := c.ctr("tasks", "list", "-q")
	for _, id := range strings.Fields(out) {
		_, _ = c.ctr("tasks", "delete", "-f", id)
	}
}

// unmount removes the mounts of pods, which would keep the test's folder.
func (c *Real) unmount() {
	data, _ := os.ReadFile("/proc/mounts")
	for _, line := range slices.Backward(strings.Split(string(data), "\n")) {
		if fields := strings.Fields(line); len(fields) > 1 && strings.HasPrefix(fields[1], c.dir) {
			_ = syscall.Unmount(fields[1], syscall.MNT_DETACH)
		}
	}
}

// Image makes an image from scratch with the given files in /. The first one is its program.
func (c *Real) Image(name string, files ...string) {
	c.t.Helper()
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	add := func(w *tar.Writer, name string, mode int64, data []byte) {
		err := w.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: int64(len(data))})
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			c.t.Fatal(err)
		}
		add(w, filepath.Base(path), 0o755, data)
	}
	_ = w.Close()
	sum := sha256.Sum256(layer.Bytes())
	digest := hex.EncodeToString(sum[:])
	config, _ := json.Marshal(object{"architecture": "amd64", "os": "linux",
		"config": object{"Entrypoint": []string{"/" + filepath.Base(files[0])}},
		"rootfs": object{"type": "layers", "diff_ids": []string{"sha256:" + digest}}})
	manifest, _ := json.Marshal([]object{{"Config": "config.json", "RepoTags": []string{name}, "Layers": []string{"layer.tar"}}})
	var image bytes.Buffer
	w = tar.NewWriter(&image)
	add(w, "config.json", 0o644, config)
	add(w, "layer.tar", 0o644, layer.Bytes())
	add(w, "manifest.json", 0o644, manifest)
	_ = w.Close()
	path := filepath.Join(c.dir, "image.tar")
	if err := os.WriteFile(path, image.Bytes(), 0o600); err != nil {
		c.t.Fatal(err)
	}
	if out, err := c.ctr("images", "import", path); err != nil {
		c.t.Fatalf("import the image %s: %v\n%s", name, err, out)
	}
}

// resolve answers the DNS questions of pods for services and for pods of headless services.
func (c *Real) resolve() {
	c.write("hosts", "")
	c.dns = c.run("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null",
		"--no-resolv", "--no-hosts", "--user=root", "--pid-file=", "--bind-interfaces",
		"--listen-address="+Gateway, "--except-interface=lo", "--local=/cluster.local/", "--addn-hosts="+filepath.Join(c.dir, "hosts"))
	c.Await("DNS answers", func() bool { // before that, SIGHUP would end it
		conn, err := net.Dial("tcp", Gateway+":53")
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
	stop, ended := make(chan struct{}), make(chan struct{})
	c.t.Cleanup(func() { close(stop); <-ended })
	go func() {
		defer close(ended)
		for {
			if hosts, err := c.names(); err == nil && hosts != c.hosts && os.WriteFile(filepath.Join(c.dir, "hosts"), []byte(hosts), 0o600) == nil {
				c.hosts = hosts
				_ = c.dns.Process.Signal(syscall.SIGHUP)
			}
			select {
			case <-stop:
				return
			case <-time.After(300 * time.Millisecond):
			}
		}
	}()
}

// names lists the addresses of services and their pods, as a hosts file.
func (c *Real) names() (string, error) {
	var services struct {
		Items []struct {
			Metadata struct{ Name, Namespace string }
			Spec     struct{ ClusterIP string }
		}
	}
	var endpoints struct {
		Items []struct {
			Metadata  struct{ Labels map[string]string }
			Endpoints []struct {
				Addresses []string
				Hostname  string
			}
		}
	}
	if _, err := c.Do(http.MethodGet, "/api/v1/services", nil, &services); err != nil {
		return "", err
	}
	if _, err := c.Do(http.MethodGet, "/apis/discovery.k8s.io/v1/endpointslices", nil, &endpoints); err != nil {
		return "", err
	}
	var out []string
	for _, s := range services.Items {
		name := s.Metadata.Name + "." + s.Metadata.Namespace + ".svc.cluster.local"
		if s.Spec.ClusterIP != "None" {
			out = append(out, s.Spec.ClusterIP+" "+name)
			continue
		}
		for _, slice := range endpoints.Items {
			if slice.Metadata.Labels["kubernetes.io/service-name"] != s.Metadata.Name {
				continue
			}
			for _, e := range slice.Endpoints {
				out = append(out, e.Addresses[0]+" "+name)
				if e.Hostname != "" {
					out = append(out, e.Addresses[0]+" "+e.Hostname+"."+name)
				}
			}
		}
	}
	slices.Sort(out)
	return strings.Join(out, "\n") + "\n", nil
}
