# The end-to-end suites. `make e2e SUITE=NAME` runs the target e2e-NAME. In most, RUN=REGEXP selects tests.
E2E = $(GO_TEST) -v -count=1 -tags $(TAGS),e2e -run '$(value RUN)'
UPGRADE_TEST = $(E2E) -parallel 5 -timeout 20m ./internal/test/e2e/upgrade

e2e-api: build ## run the tests of Consul's Go client against the agent; RUN=REGEXP selects tests
	$(E2E) -parallel 4 -timeout 20m -run 'Client/./$(value RUN)' ./internal/test/e2e/apisuite
e2e-arm64: build ## run an arm64 server in a cluster with two amd64 servers; needs Linux amd64 and qemu-user
	GOOS=linux GOARCH=arm64 $(GO) build -ldflags '$(GO_LDFLAGS)' -o bin/lictor-arm64 ./cmd/lictor
	$(E2E) ./internal/test/e2e/qemuuser
e2e-autojoin: build build-discover ## join agents through mocks of EC2 and the Kubernetes API; needs Linux and iproute2
	$(E2E) -parallel 3 -exec 'unshare --map-root-user --net' ./internal/test/e2e/autojoin
	.ci/lint-discover
e2e-calendar: skewable ## let days and years pass on agents with the default lifetimes, and switch off, suspend and misdate hosts; takes RUN=REGEXP; needs Linux and iproute2
	$(E2E) -parallel 6 -timeout 30m -exec 'unshare --map-root-user --net' ./internal/test/e2e/calendar
e2e-chaos: build ## five minutes of partitions, pauses, kills and leadership transfers; needs root, iproute2 and iptables
	$(E2E) -timeout 60m -skip 'Federation|NetworkClock' ./internal/test/e2e/chaos
e2e-conformance: build ## compare HTTP, DNS and CLI responses with recordings of Consul; RUN=REGEXP selects scenarios
	.ci/conformance '$(value RUN)'
e2e-container: ## build the container image on stand-in bases and run it; needs root and the programs listed in .ci/container
	.ci/container
e2e-counterparts: build ## follow the manual with real programs, such as SeaweedFS, Keycloak, logrotate, Unbound and generated clients; needs Linux, root and what .ci/install and .ci/counterparts install
	$(E2E) -parallel 3 -timeout 20m ./internal/test/e2e/counterparts
e2e-crash: build ## kill -9 under load: 50 server kills, 200 leader kills, 30 kills in an encrypted cluster; full-disk tests
	$(E2E) -timeout 30m ./internal/test/e2e/crash
e2e-datacenters: build ## add, retire, promote and rebuild enrolled datacenters, and cut the WAN between them; needs what production needs, and TUN devices
	$(E2E) -parallel 4 -timeout 20m -run 'TestDatacenters$(value RUN)' ./internal/test/e2e/production
e2e-deploy: build ## validate the monitoring and Compose files in dist, and the OpenAPI file; needs promtool, docker-compose, openapi-spec-validator, python3 and tini
	.ci/deploy
e2e-dist: dist ## test the release files, and installing the last commit from source; needs dpkg, gpg and unzip, and root and rpm for all tests
	PLATFORMS='$(PLATFORMS)' DISCOVER_PLATFORMS='$(DISCOVER_PLATFORMS)' $(E2E) -timeout 20m ./internal/test/e2e/install
e2e-envoy: build $(PREVIOUS) ## send real traffic through Envoy during routine work, denies and upgrades, also between peers and in pods without an agent; takes RUN=REGEXP; needs Linux, iproute2, iptables, prometheus, and Envoy in PATH or ENVOY=/path
	$(E2E) -parallel 6 -timeout 20m -exec 'unshare --map-root-user --net' ./internal/test/e2e/envoy
e2e-envoy-manual: build ## run the manual's Envoy examples and a Nomad job on the production cluster; RUN=REGEXP follows TestEnvoy; needs what programs needs, and Envoy in PATH or ENVOY=/path
	$(E2E) -timeout 30m -run 'TestEnvoy$(value RUN)' ./internal/test/e2e/production
e2e-examples: build ## run the programs in docs/examples against each other; needs Debian's python3-consul2
	$(GO) build -o bin/hello-go ./docs/examples/go
	$(E2E) ./internal/test/e2e/examples
e2e-federation: build skewable ## test WAN federation with latency, packet loss, partitions and clock skew: six minutes; needs root, iproute2 and TUN devices
	$(E2E) -timeout 15m -run 'Federation|NetworkClock' ./internal/test/e2e/chaos
e2e-gateway-federation: build ## federate three datacenters with the same private addresses through mesh gateways, and restart everything; needs Linux, iproute2, iptables, and Envoy in PATH or ENVOY=/path
	$(E2E) -parallel 2 -timeout 20m -exec 'unshare --map-root-user --net' ./internal/test/e2e/gatewayfederation
e2e-gossip-scale: ## run a 1,000-member gossip pool and a WAN of 20 datacenters, in one process: about ten minutes
	$(E2E) -timeout 60m -run TestScale ./gossip
e2e-grpcxds: build ## run random intentions and discovery chains through grpc-go's xDS client and the built-in proxy; SEEDS=N sets how many
	$(E2E) -parallel 4 ./internal/test/e2e/grpcxds $(if $(SEEDS),-timeout 0 -seeds $(SEEDS))
e2e-guides: build ## run the commands of the guides and compare their output; RUN=REGEXP selects pages; needs Linux, curl, dig, envoy, git, haproxy, ip, jq, python3, ss and zsh
	$(E2E) -parallel 4 -run 'Shell|(Pages|Demonstrations)/($(or $(value RUN),.))' ./internal/test/e2e/guides
e2e-helm-calendar: skewable-k8s ## let the Helm chart's certificates and CA expire, on a real control plane; needs what kubernetes needs
	$(E2E) -timeout 20m -run TestCalendar ./internal/test/e2e/kubernetes
e2e-kubernetes: build build-k8s $(PREVIOUS) $(PREVIOUS_K8S) $(PREVIOUS_CHART) ## test the Helm chart and the sync on a real control plane; takes RUN=REGEXP and KEEP=1; needs root: see internal/test/e2e/kubernetes
	$(E2E) -parallel 8 -timeout $(if $(KEEP),0,20m) -skip TestCalendar ./internal/test/e2e/kubernetes $(if $(KEEP),-keep)
e2e-loadbalancer: build ## register services through HAProxy while agents are killed, frozen and partitioned; needs Linux, haproxy, iproute2 and iptables
	$(E2E) -exec 'unshare --map-root-user --net' ./internal/test/e2e/loadbalancer
e2e-mesh: build $(PREVIOUS) ## send real traffic through built-in proxies; takes RUN=REGEXP and SEED=N; needs Linux, iproute2, iptables, h2load, nginx, grpcurl, traefik and Debian's python3-websockets
	$(E2E) -parallel 12 -exec 'unshare --map-root-user --net' ./internal/test/e2e/meshtraffic -seed $(or $(SEED),0)
e2e-migration: build ## move a loaded Consul cluster to Lictor and back; needs Consul 1.7.3 and Vault in PATH, or CONSUL=/path and VAULT=/path, and Linux and iproute2 for all tests
	$(E2E) -timeout 20m ./internal/test/e2e/migration
e2e-mistakes: build ## stage usual set-up mistakes, and require that the log and troubleshoot name them; RUN=TestQuick selects a quick part; needs Linux, iproute2, iptables and script
	$(E2E) -parallel 12 -timeout 20m -exec 'unshare --map-root-user --net' ./internal/test/e2e/mistakes
e2e-outside: build ## break everything around the agent, such as check targets, S3, Vault, folders, scripts and clients; RUN=TestQuick selects a quick part; needs Linux and iproute2, and root and /dev/fuse for all tests
	$(E2E) -parallel 32 -timeout 30m ./internal/test/e2e/outside
e2e-production: build $(PREVIOUS) $(WEB_DEPS) ## run the production walkthrough and its tasks under load; needs Linux, root, chromium and prometheus
	$(E2E) -timeout 30m -skip 'TestPrograms|TestDatacenters|TestEnvoy' ./internal/test/e2e/production
e2e-programs: build ## run Nomad, Vault, Patroni, Traefik, Prometheus, Spring and py-consul against the production cluster; needs Linux, root and what .ci/programs and .ci/clients install
	$(E2E) -timeout 20m -run 'TestPrograms/$(value RUN)' ./internal/test/e2e/production
e2e-release-compat: build $(PREVIOUS) ## fail if a request, awkward client, exit code or configuration of the previous release stops working; needs Linux, iproute2, iptables and nginx
	.ci/release-compat $(PREVIOUS)
	$(E2E) -parallel 4 -exec 'unshare --map-root-user --net' ./internal/test/e2e/clientcompat
e2e-routine: build ## deploy, reload, rotate keys, restart, autoscale, replace the servers and back up, unnoticed by applications; needs Linux, iproute2, and Patroni and PostgreSQL from .ci/programs
	$(E2E) -timeout 20m -exec 'unshare --map-root-user --net' ./internal/test/e2e/routine
e2e-soak: build ## an hour of locks and sessions, a leader killed every minute; SOAK_TIME=10m for less
	$(E2E) -timeout 25h -run TestSoak ./internal/test/e2e/soak
e2e-systemd: PLATFORMS = linux/amd64
e2e-systemd: dist $(PREVIOUS) ## install, upgrade, reboot and cut the power in a QEMU guest with systemd; needs root on Debian amd64, iproute2 and TUN devices
	image=$$(.ci/guest-image) && $(E2E) -timeout 40m -exec 'unshare --net' ./internal/test/e2e/systemd -image $$image
e2e-ui: build $(WEB_DEPS) ## run the browser tests; needs chromium in PATH, or CHROMIUM=/path/to/browser
	cd $(WEB) && npm test -- --shard=$(SHARD) --output=test-results/$(subst /,-of-,$(SHARD))
e2e-upgrade: build skewable $(PREVIOUS) ## open the data of every release, and upgrade clusters from the previous one and roll back; needs Linux and iproute2 for all tests
	$(UPGRADE_TEST)
# The gate runs this part of e2e-upgrade, which needs neither a moved clock nor another binary.
e2e-fixtures: build
	$(UPGRADE_TEST) -run 'TestReleasedDataDirectoriesOpen|TestReleasedSnapshotRestores|TestReleasedFederationStatesRestore|TestFixtureOfAdoptedDirectoryOpens'
e2e-vault: build ## sign the mesh with a real Vault through outages and rotations, under traffic; needs Vault and Envoy in PATH, or VAULT=/path and ENVOY=/path
	$(E2E) -parallel 12 ./internal/test/e2e/vault
e2e-windows: build ## test the Windows build under Wine; needs Linux amd64 with wine, wine64 and binutils
	GOOS=windows GOARCH=amd64 $(GO) build -ldflags '-s -w' -o bin/lictor.exe ./cmd/lictor
	$(E2E) -parallel 5 ./internal/test/e2e/wine
e2e-xds: build ## compare xDS resources with recordings of Consul; RUN=REGEXP selects scenarios; needs python3
	.ci/xds '$(value RUN)'
