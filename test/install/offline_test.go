package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// withoutNetwork runs where there is no network but loopback. $1 is the program, $2 the data set. The mesh is
// set up with a file and a variable only.
const withoutNetwork = `set -eu
ip link set lo up
export HOME=$PWD TUNEMESH_CONFIG=$PWD/dev.yaml TUNEMESH_STAGE_READ=$PWD/empty
unset XDG_CONFIG_HOME
mkdir empty
printf 'data_dir: %s/data\nhttp_addr: 127.0.0.1:7800\n' "$PWD" > dev.yaml
"$1" dev > dev.log 2>&1 &
mesh=$!
trap 'kill $mesh; wait $mesh || true' EXIT
for _ in $(seq 60); do
  if grep -q running dev.log; then break; fi
  sleep 1
done
"$1" config show --pid $mesh
"$1" model get tunemesh-mini model
"$1" model import model --name carried
"$1" job submit --dataset "$2" --model carried --set training.max_steps=2 --set training.max_eval_samples=8 \
  --set evaluation.max_samples=8 --set export.skip_merged=true --watch
`

func TestWithoutANetwork(t *testing.T) {
	program := binary(t)
	report(t, "Without a network", "set up a mesh with a file, import a model from a folder, train",
		ran, "in a network namespace with loopback only")
	data, err := filepath.Abs("../../examples/support-tickets.csv")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--net", "sh", "-c", withoutNetwork, "sh", program, data)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if err != nil {
		log, _ := os.ReadFile(filepath.Join(cmd.Dir, "dev.log"))
		t.Fatalf("%v\n%s\n%s", err, out, log)
	}
	for _, want := range []string{"dev.yaml:2", "TUNEMESH_STAGE_READ"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("config show does not say that a setting comes from %s:\n%s", want, out)
		}
	}
}
