GO ?= go
BIN := bin/lictor
PREFIX ?= /usr/local
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 freebsd/amd64 windows/amd64
DISCOVER_PLATFORMS ?= $(PLATFORMS)
VERSION := $(shell sed -n 's/.*lictorVersion = "\(.*\)"/\1/p' cmd/lictor/buildinfo.go)
COMMIT := $(shell test -e .git && git rev-parse HEAD 2>/dev/null)
DATE := $(shell test -e .git && git log -1 --no-show-signature --format=%cI 2>/dev/null)
# Aligning functions to 16 bytes instead of 32 saves half a megabyte on amd64.
GO_LDFLAGS = -s -w -funcalign=16 -X main.lictorVersion=$(VERSION) -X main.buildCommit=$(COMMIT) -X main.buildDate=$(DATE)
# Leave out the validation code of Envoy's types, which halves their size, and gRPC's request tracing.
TAGS := disable_pgv,grpcnotrace
WEB := httpapi/ui/web
WEB_DEPS := $(WEB)/node_modules/.package-lock.json
# The released binaries, which are built from git history. In a checkout without it, copy them to these paths.
RELEASE_0_1 := bin/lictor-ef655cd
RELEASE_0_2 := bin/lictor-8fc11c4e
RELEASE_0_3 := bin/lictor-835bec73
RELEASE_0_4 := bin/lictor-86ab8eb5
RELEASE_0_4_K8S := bin/lictor-k8s-86ab8eb5
RELEASE_0_4_CHART := bin/chart-86ab8eb5.tgz
RELEASES := $(RELEASE_0_1) $(RELEASE_0_2) $(RELEASE_0_3) $(RELEASE_0_4)
UPGRADE_TEST = $(GO) test -v -count=1 -tags upgrade -parallel 5 -timeout 20m ./internal/test/e2e/upgrade

# Every target whose name has no slash or dot is a command, not a file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

##@ Build and install

build: ## build a static, stripped binary in bin/
	CGO_ENABLED=0 $(GO) build -tags $(TAGS) -trimpath -ldflags '$(GO_LDFLAGS)' -o $(BIN) ./cmd/lictor
build-k8s: ## build the Kubernetes catalog sync and chart controller, bin/lictor-k8s
	CGO_ENABLED=0 $(GO) build -C cmd/lictor-k8s -trimpath -ldflags '$(GO_LDFLAGS)' -o $(abspath bin/lictor-k8s) .
build-discover: ## build the cloud auto-join helper, bin/lictor-discover; the first build takes minutes
	GO='$(GO)' cmd/lictor-discover/build '$(abspath $(dir $(BIN)))/'
help: ## list the targets
	@awk '/^##@/ { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.* ## / { printf "  %-18s %s\n", substr($$1, 1, length($$1) - 1), substr($$0, index($$0, " ## ") + 4) }' Makefile
# sudo usually drops Go from PATH. In that case, install the binaries that `make build build-discover` left.
install: $(if $(shell command -v $(GO) 2>/dev/null),build build-discover) ## install the binaries, man pages, completions and systemd unit; honours PREFIX and DESTDIR
	DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX:~/%=$(HOME)/%)' dist/install $(BIN)
uninstall: ## remove the installed files; keeps configuration and data
	DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX:~/%=$(HOME)/%)' dist/install -u
dist: build build-discover ## build archives, packages, SBOMs and checksums in bin/dist for PLATFORMS; SIGNING_KEY=ID signs the checksums with gpg
	GO='$(GO)' TAGS=$(TAGS) GO_LDFLAGS='$(GO_LDFLAGS)' VERSION='$(VERSION)' DISCOVER_PLATFORMS='$(DISCOVER_PLATFORMS)' dist/release $(PLATFORMS)
ui: $(WEB_DEPS) ## rebuild the committed web UI assets; needs Node.js 20.19 or later
	cd $(WEB) && npm run build
ui-pictures: build $(WEB_DEPS) ## retake the pictures of the web UI in docs/guides/ui; needs chromium, as ui-test does
	cd $(WEB) && npx playwright test -c tests/pictures
bench-chart: ## redraw the chart in docs/reference/performance.md from its tables
	$(GO) run ./internal/test/bench/chart
upgrade-fixtures: $(RELEASES) ## regenerate the upgrade test's fixtures with the releases; RUN=COMMIT selects one; Linux only
	$(UPGRADE_TEST) -run 'TestGenerateFixtures/$(value RUN)' -generate
clean: ## remove bin/
	rm -rf bin

##@ Run on this machine
run: build ## run an in-memory development server on Consul's ports
	$(BIN) agent -dev -log-level=info
cluster: build ## run three servers and a client on loopback
	dist/cluster $(BIN)
federation: build ## run two datacenters with a server and a client each on loopback
	dist/federation $(BIN)
mesh: build ## run a canary release and a denied path through built-in sidecar proxies on loopback
	dist/mesh $(BIN)

##@ Before each commit
test: ## run the quick tests
	$(GO) test -tags $(TAGS) -timeout 20m ./...
	$(GO) test -C cmd/lictor-k8s -count=1 -parallel 8 ./...
check: ## gofmt, vet, staticcheck, errorlint, line length and mixed operators
	.ci/lint
check-generated: ## fail if go generate would change a file
	.ci/generated
ui-check: $(WEB_DEPS) ## type-check and lint the web UI, and fail if its assets are out of date
	cd $(WEB) && npm run check
	.ci/ui-assets

##@ Test suites that CI also runs
# These tests change a follower's address, which triggers a data race inside hashicorp/raft (docs/internals/raft.md). `make test` runs them.
RAFT_ADDRESS_TESTS := ServersRestartAtNewAddresses|AllAddressesChange|MovedServerCompletesQuorum|CloneGivesNoSecondLeader|CloneReplacesOriginal|WholeClusterIsCopiedToNewHosts
race: ## run the quick tests under the race detector; needs a C compiler
	GO='$(GO)' .ci/race -tags $(TAGS) -timeout 45m -skip '^Test($(RAFT_ADDRESS_TESTS))$$'
ui-test: build $(WEB_DEPS) ## run the browser tests; needs chromium in PATH, or CHROMIUM=/path/to/browser
	cd $(WEB) && npm test
guides-test: build ## run the commands of the guides and compare their output; RUN=REGEXP selects pages; needs Linux, curl, dig, ip, jq and python3
	$(GO) test -v -count=1 -parallel 4 -tags guides -run 'Shell|Pages/($(or $(value RUN),.))' ./internal/test/e2e/guides
production-test: build $(RELEASE_0_4) $(WEB_DEPS) ## run the production walkthrough and its tasks under load; needs Linux, root, chromium and prometheus
	$(GO) test -v -count=1 -tags production -timeout 30m -skip TestPrograms ./internal/test/e2e/production
programs-test: build ## run Nomad, Vault, Patroni, Traefik and Prometheus against the production cluster; needs Linux, root and what .ci/programs installs
	$(GO) test -v -count=1 -tags production -timeout 20m -run TestPrograms ./internal/test/e2e/production
examples-test: build ## run the programs in docs/examples against each other; needs Debian's python3-consul2
	$(GO) build -o bin/hello-go ./docs/examples/go
	$(GO) test -v -count=1 -tags examples ./internal/test/e2e/examples
api-test: build ## run the tests of Consul's Go client against the agent; RUN=REGEXP selects tests
	$(GO) test -count=1 -parallel 4 -timeout 20m -tags apisuite -run 'Client/./$(value RUN)' ./internal/test/e2e/apisuite
conformance: build ## compare HTTP, DNS and CLI responses with recordings of Consul; RUN=REGEXP selects scenarios
	.ci/conformance '$(value RUN)'
xds-conformance: build ## compare xDS resources with recordings of Consul; RUN=REGEXP selects scenarios; needs python3
	.ci/xds '$(value RUN)'
grpcxds-test: build ## run random intentions and discovery chains through grpc-go's xDS client and the built-in proxy; SEEDS=N sets how many
	$(GO) test -count=1 -vet=off -parallel 4 -tags $(TAGS),grpcxds ./internal/test/e2e/grpcxds $(if $(SEEDS),-timeout 0 -seeds $(SEEDS))
release-compat: build $(RELEASE_0_4) $(RELEASE_0_3) ## fail if a request, exit code or configuration of a release stops working; needs Linux and iproute2
	.ci/release-compat $(RELEASE_0_4) $(RELEASE_0_3)
upgrade-test: build $(RELEASES) ## open data written by the releases, upgrade clusters from them and roll back
	$(UPGRADE_TEST)
migration-test: build ## move a loaded Consul cluster to Lictor and back; needs Consul 1.7.3 and Vault in PATH, or CONSUL=/path and VAULT=/path
	$(GO) test -v -count=1 -tags migration -timeout 20m ./internal/test/e2e/migration
vault-test: build ## sign the mesh with a real Vault through outages and rotations, under traffic; needs Vault in PATH, or VAULT=/path/to/vault
	$(GO) test -v -count=1 -parallel 12 -tags vault ./internal/test/e2e/vault
loadbalancer-test: build ## register services through HAProxy while agents are killed, frozen and partitioned; needs Linux, haproxy, iproute2 and iptables
	$(GO) test -v -count=1 -exec 'unshare --map-root-user --net' -tags loadbalancer ./internal/test/e2e/loadbalancer
mesh-test: build $(RELEASE_0_3) $(RELEASE_0_4) ## send real traffic through built-in proxies; takes RUN=REGEXP and SEED=N; needs Linux, iproute2, iptables, h2load, nginx, grpcurl, traefik and Debian's python3-websockets
	$(GO) test -v -count=1 -parallel 12 -exec 'unshare --map-root-user --net' -tags meshtraffic,$(TAGS) -run '$(value RUN)' ./internal/test/e2e/meshtraffic -seed $(or $(SEED),0)
kubernetes-test: build build-k8s $(RELEASE_0_4) $(RELEASE_0_4_K8S) $(RELEASE_0_4_CHART) ## test the Helm chart and the sync on a real control plane; takes RUN=REGEXP and KEEP=1; needs root: see internal/test/e2e/kubernetes
	$(GO) test -v -count=1 -parallel 8 -timeout $(if $(KEEP),0,20m) -tags kubernetes -run '$(value RUN)' ./internal/test/e2e/kubernetes $(if $(KEEP),-keep)
autojoin-test: build build-discover ## join agents through mocks of EC2 and the Kubernetes API; needs Linux and iproute2
	$(GO) test -v -count=1 -parallel 3 -exec 'unshare --map-root-user --net' -tags autojoin ./internal/test/e2e/autojoin
container-test: ## build the container image on stand-in bases and run it; needs root and the programs listed in .ci/container
	.ci/container
dist-test: dist ## test the release files, and installing the last commit from source; needs dpkg, gpg and unzip, and root and rpm for all tests
	PLATFORMS='$(PLATFORMS)' DISCOVER_PLATFORMS='$(DISCOVER_PLATFORMS)' $(GO) test -v -count=1 -tags dist -timeout 20m ./internal/test/e2e/install
windows-test: build ## smoke-test the Windows build; needs Linux amd64 with wine, wine64 and binutils
	CGO_ENABLED=0 GOOS=windows GOARCH=amd64 $(GO) build -tags $(TAGS) -trimpath -ldflags '-s -w' -o bin/lictor.exe ./cmd/lictor
	$(GO) test -v -count=1 -tags wine -parallel 5 ./internal/test/e2e/wine
crash: build ## kill -9 under load: 50 server kills, 200 leader kills, 30 kills in an encrypted cluster; full-disk tests
	$(GO) test -count=1 -tags crash -timeout 30m ./internal/test/e2e/crash
chaos: build ## five minutes of partitions, pauses, kills and leadership transfers; needs root, iproute2 and iptables
	$(GO) test -v -count=1 -tags chaos -timeout 60m -run 'Chaos|Network|Sweep' ./internal/test/e2e/chaos

##@ Long tests and other checks that CI does not run
SIMULATE_TIME ?= 5m
simulate: ## run the fixed seeds of the whole-system simulation, then new ones for SIMULATE_TIME; SEED=N repeats one seed, ALL_FEATURES=1 turns every feature on
	$(GO) test -v -count=1 -tags $(TAGS) -timeout 0 -run Seeds ./internal/test/integration/simulation -duration $(SIMULATE_TIME) -seed $(or $(SEED),0) $(if $(ALL_FEATURES),-all-features)
gossip-scale: ## run a 1,000-member gossip pool and a WAN of 20 datacenters, in one process: about ten minutes
	$(GO) test -count=1 -tags sim -timeout 60m -run TestScale -v ./gossip
sim: gossip-scale
federation-test: build ## test WAN federation with latency, packet loss, partitions and clock skew: six minutes; needs root, iproute2 and TUN devices
	$(GO) test -v -count=1 -tags chaos -timeout 15m -run Federation ./internal/test/e2e/chaos
soak: build ## an hour of locks and sessions, a leader killed every minute; SOAK_TIME=10m for less
	$(GO) test -v -count=1 -tags soak -timeout 25h -run TestSoak ./internal/test/e2e/soak
fuzz: ## ten seconds for each fuzz test
	.ci/fuzz 10s
check-discover: ## like check, and also cmd/lictor-discover; slow, because the linters analyze the cloud SDKs
	.ci/lint cmd/lictor-discover
vulncheck: ## list known vulnerabilities in Go and the dependencies; needs access to vuln.go.dev, so CI does not run it
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags $(TAGS) ./cmd/lictor
	$(GO) run -C cmd/lictor-discover golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags $(TAGS) .

##@ Benchmarks
bench: ## run the Go microbenchmarks of all packages; the targets below measure the built binary
	$(GO) test -run '^$$' -bench . -benchmem ./...
agent-bench: build ## measure the agent over HTTP and DNS; RUN=REGEXP selects workloads, VS=PATH adds a second binary, ROUNDS and SECONDS set the length; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '$(value RUN)' -vs '$(VS)' -rounds $(or $(ROUNDS),3) -seconds $(or $(SECONDS),4)
peers-bench: build ## put one load on three servers of Lictor, and of CONSUL=PATH and ETCD=PATH if set: two minutes each; Linux only
	$(GO) run -C internal/test/bench/peers . agent $(abspath $(BIN))
	$(if $(CONSUL),$(GO) run -C internal/test/bench/peers . agent $(abspath $(CONSUL)))
	$(if $(ETCD),$(GO) run -C internal/test/bench/peers . etcd $(abspath $(ETCD)))
memory-bench: build ## check the peak memory of deletes, restores, restarts and a follower's catch-up; needs Linux, and 2 GiB of disk space
	$(GO) test -v -run '^$$' -tags crash -bench Memory -benchtime 1x -timeout 30m ./internal/test/e2e/crash
quota-bench: build ## measure one token's p99 while another sends ten times its rate quota: one minute; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '^quota$$' -seconds 10
heartbeat-bench: build ## measure the leader with 50,000 cluster registrations and a heartbeat every 10 s; Linux only
	$(GO) test -run '^$$' -tags loadbalancer -bench . -benchtime 1x ./internal/test/e2e/loadbalancer
k8s-bench: build build-k8s ## time the first sync of 1,000 Kubernetes Services with 10,000 pods, and measure its memory; Linux only
	LICTOR='$(abspath $(BIN))' LICTOR_K8S_BINARY='$(abspath bin/lictor-k8s)' $(GO) test -C cmd/lictor-k8s -run '^$$' -bench . -benchtime 1x ./catalogsync
proxy-bench: build ## compare the built-in proxy with HAProxy over mutual TLS: 2 minutes; RUN=Requests, HTTP2 or Throughput selects a part; needs Linux and haproxy
	$(GO) test -run '^$$' -tags proxybench -bench '$(or $(value RUN),.)' -benchtime 1x ./internal/test/bench/proxybench
xds-bench: build ## time one endpoint change reaching 1,000 xDS streams; Linux only
	$(GO) test -v -tags fleet,$(TAGS) -run '^$$' -bench XDS -benchtime 20x ./internal/test/bench/fleet
scale-bench: build ## measure server CPU per write, read and UI page at 2,000 and 20,000 nodes; Linux only; tune with SCALE_NODES, SCALE_MESH, SCALE_TOKENS and SCALE_MEMBERS
	$(GO) test -v -tags fleet,$(TAGS) -run '^$$' -bench Scale -benchtime 1x -timeout 2h ./internal/test/bench/fleet
reconnect-bench: build ## kill a server while 5,000 simulated client agents stream over TLS: one minute; Linux only; tune as for fleet
	$(GO) test -v -tags fleet,$(TAGS) -run '^$$' -bench Reconnect -benchtime 1x ./internal/test/bench/fleet
fleet: build ## stream changes to 5,000 simulated client agents: one minute; Linux only; tune with FLEET_AGENTS, FLEET_RATE and FLEET_SECONDS
	$(GO) test -v -tags fleet -bench Fleet -benchtime 1x ./internal/test/bench/fleet
siege: build ## measure client impact while each port is overloaded; tune with SIEGE_RUN, SIEGE_ROUNDS and SIEGE_TIME
	$(GO) test -v -count=1 -tags siege -timeout 2h ./internal/test/bench/overload

$(WEB_DEPS): $(WEB)/package.json $(WEB)/package-lock.json
	cd $(WEB) && npm ci --ignore-scripts --no-audit --no-fund
$(RELEASES):
	GO='$(GO)' TAGS=$(TAGS) .ci/build-release $(@:bin/lictor-%=%) $@
$(RELEASE_0_4_K8S):
	GO='$(GO)' TAGS=$(TAGS) .ci/build-release $(@:bin/lictor-k8s-%=%) $@ cmd/lictor-k8s
$(RELEASE_0_4_CHART):
	mkdir -p bin && git archive --prefix=lictor/ -o $@ $(@:bin/chart-%.tgz=%):dist/helm/lictor
