# `make help` lists the targets.
include dist/variables.mk

##@ Build and install

build: ## build the agent, bin/lictor
	$(GO) build -ldflags '$(GO_LDFLAGS)' -o $(BIN) ./cmd/lictor
	@dist/check-go "$$($(GO) env GOVERSION)" || true
build-k8s: ## build the Kubernetes sync and controller, bin/lictor-k8s
	$(GO) build -C cmd/lictor-k8s -ldflags '$(GO_LDFLAGS)' -o $(abspath bin/lictor-k8s) .
build-discover: ## build the cloud auto-join helper, bin/lictor-discover
	GO='$(GO)' cmd/lictor-discover/build '$(abspath $(dir $(BIN)))/'
help:
	@$(call list) Makefile
# sudo usually drops Go from PATH. In that case, install the binaries that `make build build-discover` left.
install: $(if $(shell command -v $(GO) 2>/dev/null),build build-discover) ## install under PREFIX and DESTDIR
	DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX:~/%=$(HOME)/%)' dist/install $(BIN)
uninstall: ## remove the installed files, but no configuration or data
	DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX:~/%=$(HOME)/%)' dist/install -u
dist: build build-discover ## build archives and packages for PLATFORMS in bin/dist
	GO='$(GO)' TAGS=$(TAGS) GO_LDFLAGS='$(GO_LDFLAGS)' VERSION='$(VERSION)' DISCOVER_PLATFORMS='$(DISCOVER_PLATFORMS)' dist/release $(PLATFORMS)
ui: $(WEB_DEPS) ## rebuild the web UI assets; needs Node.js 20.19 or later
	cd $(WEB) && npm run build
ui-pictures: build $(WEB_DEPS)
	cd $(WEB) && npx playwright test -c tests/pictures
bench-chart:
	$(GO) run ./internal/test/bench/chart
clean: ## remove bin/
	rm -rf bin

##@ Run on this machine
run: build ## run an in-memory development server on Consul's ports
	$(BIN) agent -dev -log-level=info
cluster: build ## run three servers and a client on loopback
	dist/cluster $(BIN)
federation: build ## run two datacenters on loopback
	dist/federation $(BIN)
mesh: build ## run a canary release through built-in proxies on loopback
	dist/mesh $(BIN)

##@ Test (see docs/internals/testing.md)
# Many tests wait for timers, so more packages run at once than there are cores.
PACKAGES_AT_ONCE = -p $$(($$(getconf _NPROCESSORS_ONLN) + 2))
# Naming the slowest packages first lets the others run beside them.
SLOWEST_PACKAGES := ./internal/test/integration/testcluster ./raftstore ./internal/test/integration/simulation
UNIT_PACKAGES = $$($(GO) list ./... | grep -v /test/integration/ | xargs)
# Each integration package links the whole agent, and only testcluster has smoke tests.
QUICK_PACKAGES = $(UNIT_PACKAGES) ./internal/test/integration/testcluster
K8S_TEST = cd cmd/lictor-k8s && LICTOR='$(abspath $(BIN))' $(GO_TEST) -parallel 8
SMOKE_TEST = $(GO_TEST) -count=1 -tags $(TAGS),e2e ./internal/test/e2e/smoke
test: build ## run unit, property and smoke tests
	$(GO_TEST) $(PACKAGES_AT_ONCE) -short $(QUICK_PACKAGES)
	$(K8S_TEST) -short ./...
	$(SMOKE_TEST)
test-all: build ## run unit, property and integration tests, also the slow ones
	$(GO_TEST) $(PACKAGES_AT_ONCE) -timeout 30m $(SLOWEST_PACKAGES) ./...
	$(K8S_TEST) -count=1 ./...
	$(SMOKE_TEST)
# The gate runs this after `make test`, which has listed the tests that it skipped in the file SLOW_TESTS: see internal/test/kit/tier.
ONLY_SLOW = -count=1 -exec $(abspath .ci/slow-tests)
test-slow: build
	packages=$$(GO='$(GO)' .ci/slow-packages) && \
	$(GO_TEST) $(PACKAGES_AT_ONCE) -timeout 30m $(ONLY_SLOW) $(SLOWEST_PACKAGES) ./internal/test/integration/... $$packages
	packages=$$(cd cmd/lictor-k8s && GO='$(GO)' ../../.ci/slow-packages) && $(K8S_TEST) $(ONLY_SLOW) $$packages
test-proxy:
	$(GO_TEST) ./internal/proxy/...
e2e: $(SUITE:%=e2e-%) ## run the end-to-end suite SUITE=NAME, or list the suites
	@$(if $(SUITE),:,$(call list,e2e-) internal/test/e2e/suites.mk)
bench: $(SUITE:%=bench-%) ## run the benchmark SUITE=NAME, or list the benchmarks
	@$(if $(SUITE),:,$(call list,bench-) internal/test/bench/suites.mk)
# These tests change a follower's address, which triggers a data race inside hashicorp/raft (docs/internals/raft.md). `make test-all` runs them.
RAFT_ADDRESS_TESTS := ServersRestartAtNewAddresses|AllAddressesChange|MovedServerCompletesQuorum|CloneGivesNoSecondLeader|CloneReplacesOriginal|WholeClusterIsCopiedToNewHosts
RACE_FLAGS = -vet=off $(PACKAGES_AT_ONCE) -timeout 60m -skip '^Test($(RAFT_ADDRESS_TESTS))$$'
race: race-quick race-agent ## run quick tests, raftstore and agent with the race detector
race-quick:
	GO='$(GO)' .ci/race "$$($(GO) list $(QUICK_PACKAGES) | grep -vx -e lictor/raftstore -e lictor/agent | xargs)" $(RACE_FLAGS) -short
	export CGO_ENABLED=1 && $(K8S_TEST) -race -short ./...
race-agent:
	GO='$(GO)' .ci/race './raftstore ./agent' $(RACE_FLAGS)
race-all: race-units race-integration race-cluster
race-units: build
	GO='$(GO)' .ci/race "./raftstore $(UNIT_PACKAGES)" $(RACE_FLAGS)
	export CGO_ENABLED=1 && $(K8S_TEST) -race -count=1 ./...
race-integration: build
	GO='$(GO)' .ci/race "$$($(GO) list ./internal/test/integration/... | grep -v '/testcluster$$' | xargs)" $(RACE_FLAGS)
# SHARD=1/4 runs the first quarter of the tests, here and in the suite ui.
SHARD := 1/1
race-cluster: build
	tests=$$(CGO_ENABLED=1 $(GO_TEST) -race -list . ./internal/test/integration/testcluster | .ci/shard $(SHARD)) && \
	GO='$(GO)' .ci/race ./internal/test/integration/testcluster $(RACE_FLAGS) -v -run "$$tests"
race-changed: build
	packages=$$(.ci/changed packages '$(BASE)' .) && { [ -z "$$packages" ] || GO='$(GO)' .ci/race "$$packages" $(RACE_FLAGS); }
	packages=$$(.ci/changed packages '$(BASE)' cmd/lictor-k8s) && export CGO_ENABLED=1 && { [ -z "$$packages" ] || { $(K8S_TEST) -race $$packages; }; }
SIMULATE_TIME ?= 5m
simulate: ## run the simulation with new seeds, or with SEED=N
	$(GO_TEST) -v -count=1 -timeout 0 -run NewSeeds ./internal/test/integration/simulation -duration $(SIMULATE_TIME) -seed $(or $(SEED),0) -from $(or $(FIRST_SEED),0) $(if $(ALL_FEATURES),-all-features)
stress: ## repeat the tests RUN=REGEXP of PKG=./PATH for SECONDS, and count the failures; RACE=1 adds the race detector
	GO='$(GO)' RACE='$(RACE)' .ci/stress '$(PKG)' '$(value RUN)' $(or $(SECONDS),60)
fuzz: ## run each fuzz test for ten seconds
	.ci/fuzz 10s
# Separate modules keep the clients of Kubernetes and etcd out of go.mod.
LINTED_MODULES := . cmd/lictor-k8s internal/test/bench/peers dist/tools
check: check-format ## run gofmt, vet and the linters
	.ci/lint $(LINTED_MODULES)
check-format:
	.ci/gofmt
check-vet:
	.ci/lint --vet . cmd/lictor-k8s
check-changed:
	.ci/lint --since '$(BASE)' $(LINTED_MODULES)
check-go:
	dist/check-go "$$($(GO) env GOVERSION)"
check-scripts:
	.ci/lint-scripts
check-size: build
	@test $$(wc -c <$(BIN)) -le $$((60 << 20)) || { echo "$(BIN) has $$(wc -c <$(BIN)) bytes, more than 60 MiB"; exit 1; }
check-generated:
	.ci/generated
check-discover: check
	.ci/lint cmd/lictor-discover
ui-check: $(WEB_DEPS)
	cd $(WEB) && npm run check
	.ci/ui-assets
vulncheck:
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags $(TAGS) ./cmd/lictor
	$(GO) run -C cmd/lictor-discover golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags $(TAGS) .

# Every target whose name has no slash or dot is a command, not a file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

include internal/test/e2e/previous.mk internal/test/e2e/suites.mk internal/test/e2e/setup.mk internal/test/bench/suites.mk
e2e-% bench-%:
	@echo "unknown suite $*: 'make $(firstword $(subst -, ,$@))' lists the suites" >&2; exit 2

$(WEB_DEPS): $(WEB)/package.json $(WEB)/package-lock.json
	cd $(WEB) && npm ci --ignore-scripts --no-audit --no-fund
