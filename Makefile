# tunemesh: build, demo, tests, benchmarks. `make help` lists the targets.
SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c
MAKEFLAGS   += --no-print-directory

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
COMMIT  ?= $(shell git rev-parse --short HEAD 2>/dev/null || echo unknown)
LDFLAGS := -X main.version=$(VERSION) -X main.commit=$(COMMIT)

# The C header of go-nvml marks old functions as deprecated, which prints warnings.
export CGO_CFLAGS ?= -O2 -g -Wno-deprecated-declarations
# The race detector sleeps for a second before every process ends, unless this says otherwise.
export GORACE ?= atexit_sleep_ms=0

.PHONY: help
help: ## list these targets
	@awk -F ':.*## ' '/^[a-zA-Z0-9_-]+:.*## / {printf "  %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/tunemesh
	@mkdir -p bin
	go build -ldflags '$(LDFLAGS)' -o bin/tunemesh ./cmd/tunemesh

.PHONY: demo
demo: build ## fine-tune a small model on sample data
	bin/tunemesh demo --keep .cache/demo

.PHONY: dev
dev: build ## start a mesh of one node that keeps running
	bin/tunemesh dev

.PHONY: test
test: ## run the fast tests
	@test/suite.sh fast

.PHONY: suite
suite: ## run a special suite, such as NAME=chaos; without NAME: list them
	@test/suite.sh $(NAME)

# Functions that the program does not call, but that must stay in their packages. Described makes the reference of the
# settings, All lists the failpoints for the chaos suite, Peak runs assembly for benchmarks, and Words serves pretraining.
unlinked = cli/settings/.* Service\.Described$$|failpoint/.* All$$|kernel/.* Peak$$|tokenizer/.* Words$$

.PHONY: lint
lint: ## run gofmt, go vet, staticcheck and deadcode, and type-check for other platforms
	@unformatted=$$(gofmt -l $$(git ls-files '*.go')); if [[ -n "$$unformatted" ]]; then echo "run gofmt -w on: $$unformatted"; exit 1; fi
	go vet ./...
	go run ./test/typecheck linux/arm64 darwin/arm64 windows/amd64
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...
	@# Only Linux builds all of the code.
	@[[ $$(go env GOOS) == linux ]] || exit 0; \
	dead=$$(go run golang.org/x/tools/cmd/deadcode@v0.54.0 ./cmd/tunemesh ./tools/dist); \
	if grep -v -E '^$$|$(unlinked)' <<< "$$dead"; then echo "delete these functions, or move them to the tests"; exit 1; fi

.PHONY: bench
bench: ## run benchmarks (BENCH=regexp, PKG=./..., COUNT=1); benchstat reads bench.out
	go test -run '^$$' -bench '$(or $(BENCH),.)' -benchtime $(or $(BENCHTIME),1s) -count $(or $(COUNT),1) -timeout 60m $(or $(PKG),./...) | tee $(or $(BENCH_OUT),bench.out)

.PHONY: base-model
base-model: ## train the bundled base model again (15 minutes on 2 cores)
	go -C tools/pretrain run ./recipe

.PHONY: dashboards
dashboards: ## write the Grafana dashboards in deploy/grafana again
	go -C tools/dashboards run .

.PHONY: ui
ui: ## build the web UI into ui/dist, which the binary embeds (needs node and npm)
	cd ui && npm ci && npm run build

.PHONY: dist
dist: ## write a release for all platforms into dist/ (KEY=FILE signs it, TARGETS="linux/amd64" builds less)
	go run ./tools/dist $(if $(KEY),-key '$(KEY)') $(if $(TARGETS),-targets '$(TARGETS)')

# Podman or Docker, whichever is there.
ENGINE  ?= $(shell command -v podman >/dev/null && echo podman || echo docker)
COMPOSE ?= $(shell command -v podman-compose || echo $(ENGINE) compose)

.PHONY: image
image: ## build the container image localhost/tunemesh (ENGINE=docker)
	@mkdir -p .cache/image/data
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w $(LDFLAGS)' -o .cache/image/tunemesh ./cmd/tunemesh
	cp /etc/ssl/certs/ca-certificates.crt .cache/image/
	$(ENGINE) build -t localhost/tunemesh -f deploy/Containerfile .cache/image

.PHONY: up
up: image ## run everything in containers: control plane, node, Redis, MinIO, Ollama, Prometheus, Grafana
	$(COMPOSE) -f deploy/compose.yaml up -d

.PHONY: down
down: ## remove what `make up` started, with all data
	$(COMPOSE) -f deploy/compose.yaml down -v

.PHONY: clean
clean: ## remove built files
	rm -rf bin dist bench.out
