#!/usr/bin/env bash
# Runs one of the suites that are too slow, too demanding or too special for `make test`.
# `make suite` lists them; `make suite NAME=chaos` runs one. Settings are environment variables,
# which `make` also takes on its command line: `make suite NAME=simulation SEEDS=1000`.
set -euo pipefail
cd "$(dirname "$0")/.."

# run prints a command and runs it, without cached results.
run() {
  printf '+ go test %s\n' "$*"
  go test -count=1 "$@"
}

# chaos_storms are the tests of test/chaos that take minutes each, not hours.
chaos_storms='AStorm|Failover|KilledAgents|LinesSurvive|CompleteLoss|Failpoint|Zombie|DiskThatHangs|MembershipHeals|RollingUpgrade|BehindNAT|GossipFinds'

# engine prints the folder of the engine peft. It installs one if there is none.
engine() {
  local folder=${TUNEMESH_PEFT:-.cache/engines}
  if [[ ! -f $folder/peft/engine.json ]]; then
    bin/tunemesh engine install peft --accelerator cpu --data-dir .cache >&2
    folder=.cache/engines
  fi
  (cd "$folder" && pwd)
}

# quick runs tests that compile quickly. Many of them wait for timeouts, so more packages run at once than there are cores.
quick() {
  source test/quick-build.sh
  # Tests start this program. Building it first keeps them from compiling the same packages at the same time.
  go build -o .cache/test/object-store ./controlplane/artifacts/s3test/store
  CGO_ENABLED=$([[ $1 == -race ]] && echo 1 || echo 0) go test -vet=off -p $(($(getconf _NPROCESSORS_ONLN) + 2)) -timeout 15m "$@"
}

case "${1:-}" in
fast) #         what `make test` runs: all packages outside test/ and deploy/, without their slowest tests, and the rules of the project
  # The packages that take longest come first.
  quick -short ./controlplane/... ./nodeagent/... ./cmd/... ./trainer/... ./api/... ./cli/... ./examples/... ./internal/... ./scheduler/... \
    ./ui/... ./test/assistant ./test/invariant ./test/rules
  ;;
full) #         every test that needs no setup: also the slowest ones of each package, alert rules, events, the checkers of suites (PACKAGES=./...)
  # shellcheck disable=SC2086 # several packages are several words
  quick ${PACKAGES:-./...}
  ;;
e2e) #          the real binary: a mesh, SIGKILL and resume, three servers
  make build
  TUNEMESH_E2E=1 run -timeout 30m ./test/e2e/...
  ;;
simulation) #   a mesh in one process on simulated time, with random faults (SEEDS=100; SEED=17 TIMES=20 repeats one)
  first=${FIRST:-1} seeds=${SEEDS:-100} tests=.
  if [[ -n ${SEED:-} ]]; then first=$SEED seeds=1 tests='TestSimulation$'; fi
  TUNEMESH_SIMULATION_FIRST=$first TUNEMESH_SIMULATION_SEEDS=$seeds \
    run -count="${TIMES:-1}" -timeout 0 -v -run "$tests" ./test/simulation | grep -v -e '^=== ' -e '^ *--- PASS'
  ;;
security) #     the attacks in test/attacks.txt: hostile users, files, nodes, stages and web pages; floods
  make build
  packages=$(awk '/^[a-z]/ && !seen[$1]++ { print "./" $1 }' test/attacks.txt)
  names=$(awk '/^[a-z]/ { print $2 }' test/attacks.txt | paste -sd '|' -)
  # shellcheck disable=SC2086 # several packages are several words
  TUNEMESH_E2E=1 go test -count=1 -timeout 10m -v -run "^Test($names)" $packages | grep --line-buffered -v -e '^=== ' -e '^ \+--- PASS'
  ;;
vulnerabilities) # govulncheck, pip-audit and npm audit; fails with "not checked" where a database cannot be reached
  ./test/vulnerabilities.sh
  ;;
stores) #       the tests of the object store against a real MinIO and Garage (needs minio, garage and python3; STORES=garage; RUN=regexp)
  for store in ${STORES:-minio garage}; do
    echo "== $store"
    # Only the embedded store frees disk space at once. MinIO lists the uploads of all buckets for each one.
    skip='Embedded|Parent|SeparateFiles|PowerCut|FreesItsSpace'
    if [[ $store == minio ]]; then skip+='|AbandonedUploads'; fi
    TUNEMESH_TEST_STORE=$store run -timeout 20m -run "${RUN:-.}" -skip "$skip" ./controlplane/artifacts ./test/objects
  done
  ;;
race) #         tests with the race detector (needs a C compiler; PACKAGES=./...)
  # The race detector of Go 1.26 can crash if two threads run timers of one synctest bubble (golang/go#78156).
  # So packages that use simulated time get one thread. It still finds their races.
  # shellcheck disable=SC2086 # several packages are several words
  imports=$(go list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ${PACKAGES:-./...})
  simulated=$(awk '/testing\/synctest/ { print $1 }' <<< "$imports")
  others=$(awk '!/testing\/synctest/ { print $1 }' <<< "$imports")
  # shellcheck disable=SC2086
  if [[ $others ]]; then quick -race $others; fi
  # shellcheck disable=SC2086
  if [[ $simulated ]]; then quick -race -cpu 1 $simulated; fi
  ;;
tools) #        the modules in tools/: pretraining of the bundled model, the generator of dashboards
  for module in tools/*/go.mod; do (cd "${module%/*}" && go vet ./... && run ./...); done
  ;;
clusters) #     stages on a real Nomad and a real Kubernetes API server; the Helm chart (needs root, and conda-forge's nomad, kubernetes-server, etcd and kubernetes-helm)
  # The output also names what was skipped, and why.
  TUNEMESH_CLUSTERS=1 run -timeout 20m -v -run "${RUN:-LaunchersConform|Nomad|SilentToo|Pods|Chart|WrongValues}" ./nodeagent ./nodeagent/launcher/kubernetes ./deploy/helm |
    grep -E '^(ok|FAIL)|^ {0,4}--- |_test\.go:'
  ;;
chaos) #        real processes in network namespaces, with minutes of faults (needs root, ip, nft, redis-server)
  go vet -tags chaos ./internal/failpoint ./controlplane ./controlplane/consensus
  run -tags chaos ./internal/failpoint
  TUNEMESH_CHAOS=1 TUNEMESH_CHAOS_TAG=1 TUNEMESH_CHAOS_FAULTS=${TUNEMESH_CHAOS_FAULTS:-40} TUNEMESH_CHAOS_MINUTES=${TUNEMESH_CHAOS_MINUTES:-1} \
    TUNEMESH_CHAOS_KILLS=${TUNEMESH_CHAOS_KILLS:-3} TUNEMESH_CHAOS_RESTARTS=${TUNEMESH_CHAOS_RESTARTS:-4} \
    run -timeout 30m -parallel 4 -v -run "${RUN:-$chaos_storms}" ./test/chaos
  ;;
operate) #      docs/cluster.md and docs/runbook.md, command by command, with Prometheus and Alertmanager (needs root)
  make build
  TUNEMESH_OPERATE=$PWD/bin/tunemesh run -timeout 60m -v -run "${RUN:-.}" ./test/operate | grep --line-buffered -v -e '^=== ' -e '^ *--- PASS'
  ;;
install) #      every way to install Tunemesh that this machine allows, and a table of what was run (RUN=TestNomad: one; MACHINES=1: Ansible on one machine instead of three)
  make build
  TUNEMESH_INSTALL=$PWD/bin/tunemesh TUNEMESH_INSTALL_MACHINES=${MACHINES:-3} run -timeout 60m -v -run "${RUN:-.}" ./test/install | grep --line-buffered -v -e '^=== ' -e '^ *--- PASS'
  ;;
chaos-long) #   the same for an hour: 1,000 faults, 50 killed leaders, 100 restarts of an agent
  TUNEMESH_CHAOS=1 TUNEMESH_CHAOS_TAG=1 TUNEMESH_CHAOS_FAULTS=${TUNEMESH_CHAOS_FAULTS:-1000} TUNEMESH_CHAOS_MINUTES=${TUNEMESH_CHAOS_MINUTES:-60} \
    TUNEMESH_CHAOS_KILLS=50 TUNEMESH_CHAOS_RESTARTS=100 TUNEMESH_CHAOS_PARTITION_S=65 TUNEMESH_CHAOS_NAT_S=90 TUNEMESH_CHAOS_FAILPOINTS='crash error delay:3s' \
    run -timeout 150m -parallel 4 -v ./test/chaos
  ;;
chaos-race) #   a short storm with the race detector in every process
  TUNEMESH_CHAOS=1 TUNEMESH_CHAOS_TAG=1 TUNEMESH_CHAOS_RACE=1 TUNEMESH_CHAOS_FAULTS=${TUNEMESH_CHAOS_FAULTS:-25} TUNEMESH_CHAOS_MINUTES=${TUNEMESH_CHAOS_MINUTES:-1} \
    run -timeout 15m -v -run AStorm ./test/chaos
  ;;
objects) #      jobs with an object store that interrupts, delays and corrupts transfers (SEEDS=5, SEED=1)
  TUNEMESH_OBJECTS=${SEEDS:-5} TUNEMESH_OBJECTS_SEED=${SEED:-1} run -race -timeout 0 -v ./test/objects
  ;;
load) #         500 nodes, 1,000 viewers, 64 submitters on three servers (MINUTES=3)
  TUNEMESH_LOAD=${MINUTES:-3} run -timeout 60m -run TestLoad -v ./test/load
  ;;
soak) #         light load for a long time: do memory, files or goroutines grow? (HOURS=24)
  TUNEMESH_CHAOS=1 TUNEMESH_SOAK_HOURS=${HOURS:-24} run -timeout 0 -v -run 'TheTrend|ASoak' ./test/chaos
  ;;
slow) #         peak memory of training, export and uploads; 1,000 viewers; a short load test
  # Without the race detector, whose memory would be measured too.
  TUNEMESH_SLOW=1 run -timeout 30m -run 'Estimate|NeverInMemory|KilledTraining|Gibibyte|Thousand' ./trainer/stage/training ./trainer/stage/export ./controlplane/rest
  TUNEMESH_SLOW=1 run -timeout 10m -run TestLoad -v ./test/load
  ;;
api) #          the API as others use it: schemathesis, generated clients, the script of the docs (needs PyPI and npm; SECONDS_LONG=240; SEED=1)
  make build
  tools=$PWD/.cache/api
  if [[ ! -x $tools/bin/schemathesis ]]; then
    python3 -m venv "$tools"
    "$tools/bin/pip" -q install -r test/api/requirements.txt
  fi
  cp test/api/package.json "$tools"
  npm --prefix "$tools" install --no-audit --no-fund --silent
  TUNEMESH_API=$tools TUNEMESH_API_SECONDS=${SECONDS_LONG:-240} run -timeout 60m -v -run "${RUN:-.}" ./test/api
  ;;
gguf) #         exported GGUF files read by llama.cpp (needs node and npm)
  TUNEMESH_GGUF=1 run -timeout 20m ./test/gguf/...
  ;;
ollama) #       exports in a real Ollama server, built on first use (needs a C++ compiler)
  ./test/ollama/build.sh || echo "Ollama cannot be built here: the tests use one from PATH, or skip and say why"
  TUNEMESH_OLLAMA=1 run -timeout 20m ./test/ollama/...
  ;;
models) #       real models and data sets: imported, compared with llama.cpp, tuned (needs a hub, PyPI, node, npm; RUN=regexp)
  make build
  TUNEMESH_MODELS=1 run -timeout 40m -run "${RUN:-.}" ./test/models/...
  ;;
peft) #         the PyTorch engine: same losses as native, resume, several workers (needs PyPI, 6 GB; RUN=regexp)
  make build
  TUNEMESH_PEFT=$(engine) run -timeout 120m -run "${RUN:-.}" ./test/peft/...
  ;;
gpu) #          is the PyTorch engine right and fast on this GPU? 10 minutes, the most important first (PYTHON with torch, transformers and peft; RUN=steps)
  # shellcheck disable=SC2086 # several steps are several words
  "${PYTHON:-python3}" test/gpu/proof.py ${RUN:-}
  ;;
check-peft) #   do the pinned Python packages still resolve to files with the pinned hashes? (needs uv)
  mkdir -p .cache
  cache=$PWD/.cache
  cd trainer/engine/peft/install/requirements
  grep -E '^[a-z]' peft.txt | sed 's/ \\$//' > "$cache/peft.pins"
  rm -f "$cache/peft.now"
  uv pip compile -q --refresh --universal --generate-hashes --python-version 3.10 --no-header --no-annotate \
    -c "$cache/peft.pins" peft.in -o "$cache/peft.now" > /dev/null
  diff peft.txt "$cache/peft.now"
  echo "all $(grep -c hash= peft.txt) hashes match PyPI"
  ;;
bench-peft) #   speed and memory of the native engine against PyTorch with PEFT (ROUNDS=3)
  make build
  TUNEMESH_BENCH_ROUNDS=${ROUNDS:-3} TUNEMESH_PEFT=$(engine) \
    go test -run '^$' -bench AgainstPyTorch -benchtime 1x -timeout 60m -v ./test/peft
  ;;
bench-llama) #  speed and load time of generation against llama.cpp (ROUNDS=3; needs PyPI, node and npm)
  TUNEMESH_BENCH_ROUNDS=${ROUNDS:-3} TUNEMESH_MODELS=1 \
    go test -run '^$' -bench GenerationAgainstLlamaCpp -benchtime 1x -timeout 60m -v ./test/models
  ;;
fuzz) #         every fuzz target (FUZZTIME=10s)
  ./test/fuzz.sh "${FUZZTIME:-10s}"
  ;;
cross) #        builds for the other platforms, without cgo
  for target in linux/amd64 linux/arm64 darwin/arm64 windows/amd64; do
    echo "build $target"
    CGO_ENABLED=0 GOOS=${target%/*} GOARCH=${target#*/} go build -o /dev/null ./cmd/tunemesh
  done
  ;;
ui) #           the web UI in a real browser: first visit, lost server, size, growth (needs node, npm and Chromium; MINUTES=1)
  make build
  (cd ui && npm ci && npm test)
  node --test test/ui/
  ;;
bench-ui) #     a list of 10,000 jobs and a curve of 100,000 steps in a real browser (JOBS=10000; STEPS=100000)
  make build
  (cd ui && npm ci)
  node test/ui/speed.mjs
  ;;
'')
  echo 'Choose a suite: make suite NAME=...'
  sed -nE 's/^([a-z0-9-]+)\) # +(.*)/\1\t\2/p' "$0" | while IFS=$'\t' read -r name text; do printf '  %-16s %s\n' "$name" "$text"; done
  ;;
*)
  echo "unknown suite $1: \`make suite\` lists them" >&2
  exit 2
  ;;
esac
