package install

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const containers = "containers"

// engineSettings make Podman work on machines without systemd.
const engineSettings = `[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
`

// services of deploy/compose.yaml that keep running.
var services = []string{"redis", "minio", "ollama", "controlplane", "agent", "prometheus", "grafana"}

func TestContainers(t *testing.T) {
	binary(t)
	if os.Getuid() != 0 {
		t.Skip("this test needs root")
	}
	need(t, "podman", "podman buildah runc uidmap netavark aardvark-dns catatonit")
	settings := filepath.Join(t.TempDir(), "containers.conf")
	if err := os.WriteFile(settings, []byte(engineSettings), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CONTAINERS_CONF", settings)
	command(t, "../..", "make", "image", "ENGINE=podman")
	t.Run("demo", demoInAContainer)
	t.Run("compose", everythingInContainers)
}

func demoInAContainer(t *testing.T) {
	report(t, containers, "the demo: not root, read-only, no capabilities", ran, "podman with runc")
	out := command(t, "", "podman", "run", "--rm", "--read-only", "--cap-drop=all", "--security-opt=no-new-privileges",
		"--network=none", "--tmpfs=/tmp", "localhost/tunemesh", "demo")
	t.Log(out)
}

func everythingInContainers(t *testing.T) {
	need(t, "busybox", "busybox-static")
	need(t, "redis-server", "redis-server")
	need(t, "prometheus", "prometheus")
	need(t, "curl", "curl ca-certificates")
	for program, conda := range map[string]string{"minio": "minio-server", "ollama": "ollama"} {
		t.Setenv("PATH", os.Getenv("PATH")+":"+filepath.Dir(condaProgram(t, program, conda)))
	}
	report(t, containers, "compose.yaml: 7 services, a job, down -v", ran, "podman-compose; stand-ins for the images, with the real programs")
	report(t, containers, "Grafana in compose.yaml", notRun, "no package of its server; only the files that it gets were checked")
	command(t, "", "./images.sh")
	compose := podmanCompose(t)
	up := func() { command(t, "", "timeout", "300", compose, "-f", "../../deploy/compose.yaml", "up", "-d") }
	down := func() string { return command(t, "", compose, "-f", "../../deploy/compose.yaml", "down", "-v") }
	t.Cleanup(func() { down() })
	up()
	for _, s := range services {
		healthy(t, s)
	}
	if out := command(t, "", "curl", "-s", "-o", "/dev/null", "-w", "%{http_code}",
		"--user", "minioadmin:minioadmin", "--aws-sigv4", "aws:amz:us-east-1:s3", "http://localhost:9000/"); out != "403" {
		t.Errorf("MinIO responds to its default password with %s", out)
	}
	if out := command(t, "", "podman", "exec", "tunemesh_redis_1", "redis-cli", "keys", "*"); !strings.Contains(out, "NOAUTH") {
		t.Errorf("Redis needs no password: %s", out)
	}
	folder := strings.TrimSpace(command(t, "", "podman", "volume", "inspect", "tunemesh_controlplane", "--format", "{{.Mountpoint}}"))
	token, err := os.ReadFile(folder + "/controlplane/admin.token")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TUNEMESH_SERVER", "http://localhost:7700")
	t.Setenv("TUNEMESH_TOKEN", strings.TrimSpace(string(token)))
	command(t, "", "timeout", "900", binary(t), "job", "submit", "--dataset", "../../examples/support-tickets.csv",
		"--set", "training.max_steps=5", "--set", "evaluation.max_samples=20", "--watch")
	scraped(t)
	down()
	if left := command(t, "", "podman", "volume", "ls", "-q", "--filter", "name=tunemesh_"); left != "" {
		t.Errorf("volumes left: %s", left)
	}
	if left := command(t, "", "podman", "ps", "-aq", "--filter", "name=tunemesh_"); left != "" {
		t.Errorf("containers left: %s", left)
	}
}

// healthy waits until a service passes its own health check. Without systemd, Podman runs none itself.
func healthy(t *testing.T, service string) {
	t.Helper()
	var out []byte
	var err error
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		if out, err = exec.Command("podman", "healthcheck", "run", "tunemesh_"+service+"_1").CombinedOutput(); err == nil {
			return
		}
	}
	log, _ := exec.Command("podman", "logs", "--tail", "20", "tunemesh_"+service+"_1").CombinedOutput()
	t.Fatalf("%s is not healthy: %v: %s\n%s", service, err, out, log)
}

// scraped waits until Prometheus gets the figures of the server and of the agent.
func scraped(t *testing.T) {
	t.Helper()
	var reply struct {
		Data struct {
			ActiveTargets []struct{ ScrapeURL, Health, LastError string }
		}
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		if err := json.Unmarshal([]byte(command(t, "", "curl", "-fsS", "http://localhost:9090/api/v1/targets")), &reply); err != nil {
			t.Fatal(err)
		}
		up := 0
		for _, target := range reply.Data.ActiveTargets {
			if target.Health == "up" {
				up++
			}
		}
		if up == 2 {
			return
		}
	}
	t.Errorf("Prometheus does not reach both targets: %+v", reply)
}

// podmanCompose returns the path of podman-compose, which it installs from PyPI if necessary.
func podmanCompose(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("podman-compose"); err == nil {
		return path
	}
	folder, err := filepath.Abs("../../.cache/compose")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(folder + "/bin/podman-compose"); err != nil {
		command(t, "", "python3", "-m", "venv", folder)
		command(t, "", folder+"/bin/pip", "-q", "install", "podman-compose==1.6.0")
	}
	return folder + "/bin/podman-compose"
}
