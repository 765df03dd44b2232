GO ?= go
BIN := bin/lictor
# The release that upgrades are tested from. Set LICTOR_RELEASED to its binary in a checkout without git history.
RELEASE := ef655cd
LICTOR_RELEASED ?= bin/lictor-$(RELEASE)
UPGRADE_TEST = LICTOR_RELEASED='$(abspath $(LICTOR_RELEASED))' $(GO) test -v -count=1 -tags upgrade -timeout 20m ./internal/test/upgrade

.PHONY: build run cluster federation test race check check-generated cross upgrade-test upgrade-fixtures bench fuzz crash chaos federation-test soak siege sim clean

build: ## a static, stripped binary in bin/
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o $(BIN) ./cmd/lictor
run: build ## a server for development, in memory, on Consul's ports
	$(BIN) agent -dev -log-level=info
cluster: build ## three servers and a client on loopback
	dist/cluster $(BIN)
federation: build ## two datacenters of a server and a client each on loopback
	dist/federation $(BIN)
test: ## the quick tests
	$(GO) test ./...
race: ## the quick tests under the race detector; needs a C compiler
	CGO_ENABLED=1 $(GO) test -race -timeout 30m ./...
check: ## gofmt, vet, staticcheck, errorlint
	.ci/lint
check-generated: ## fail if go generate would change a file
	.ci/generated
cross: ## compile for the other supported platforms
	.ci/cross
upgrade-test: build $(LICTOR_RELEASED) ## open data written by the release, and roll a cluster from the release to this tree
	$(UPGRADE_TEST)
upgrade-fixtures: $(LICTOR_RELEASED) ## regenerate the upgrade test's fixtures with the release; Linux only
	$(UPGRADE_TEST) -run TestGenerateFixtures -generate
bin/lictor-$(RELEASE):
	GO='$(GO)' .ci/build-release $(RELEASE) $@
bench: ## benchmarks of the paths that matter
	$(GO) test -run '^$$' -bench . -benchmem ./...
fuzz: ## ten seconds for each fuzz test
	.ci/fuzz 10s
crash: build ## kill -9 under load: fifty times a server, two hundred times a leader, thirty times one of an encrypted cluster; full disks
	$(GO) test -count=1 -tags crash -timeout 30m ./internal/test/crash
chaos: build ## five minutes of cuts, pauses, kills and transfers under watch; needs root, iproute2 and iptables
	$(GO) test -v -count=1 -tags chaos -timeout 60m -run 'Chaos|Network|Sweep' ./internal/test/chaos
federation-test: build ## datacenters over links that are slow, lose packets and are cut, and whose clocks differ: six minutes; needs root, iproute2 and TUN devices
	$(GO) test -v -count=1 -tags chaos -timeout 15m -run Federation ./internal/test/chaos
soak: build ## an hour of locks and sessions, a leader killed every minute; SOAK_TIME=10m for less
	$(GO) test -v -count=1 -tags soak -timeout 25h -run TestSoak ./internal/test/soak
siege: build ## what users of each port notice of attacks on it; SIEGE_RUN, SIEGE_ROUNDS and SIEGE_TIME for less or more
	$(GO) test -v -count=1 -tags siege -timeout 2h ./internal/test/overload
sim: ## a thousand members of a gossip pool, and a WAN of 20 datacenters, in one process: about ten minutes
	$(GO) test -count=1 -tags sim -timeout 60m -run TestScale -v ./gossip
clean:
	rm -rf bin
