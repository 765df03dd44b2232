# The benchmarks. `make bench SUITE=NAME` runs the target bench-NAME.

bench-micro: ## run the Go microbenchmarks of all packages; the other suites measure the built binary
	$(GO_TEST) -run '^$$' -bench . -benchmem ./...
bench-agent: build ## measure the agent over HTTP and DNS; RUN=REGEXP selects workloads, VS=PATH adds a second binary, ROUNDS and SECONDS set the length; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '$(value RUN)' -vs '$(VS)' -rounds $(or $(ROUNDS),3) -seconds $(or $(SECONDS),4)
bench-apply: build ## time apply, export and kv import with 10,000 and 100,000 keys and 5 ms per fsync: three minutes; RUN=Apply or Import selects a part; VS=PATH adds a second build's import; needs what latency needs
	LATENCY_VS='$(if $(VS),$(abspath $(VS)))' $(GO_TEST) -run '^$$' -tags $(TAGS),bench -bench '$(or $(value RUN),Apply|Import)' -benchtime 1x -timeout 30m -exec 'unshare --map-root-user --net --mount' ./internal/test/bench/latency
bench-busy: build ## measure a bystander's p99 beside 150 workers that scan the catalog; VS=PATH adds a second binary: 30 s each; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '^busy$$' -vs '$(VS)' -rounds $(or $(ROUNDS),1)
bench-dataplane: build ## serve 2,000 simulated consul-dataplane pods, and kill the leader: two minutes; Linux only; tune with FLEET_PODS
	$(GO_TEST) -v -tags $(TAGS),bench -run '^$$' -bench Dataplane -benchtime 1x ./internal/test/bench/fleet
bench-delete: build ## time a recursive delete of 20,000 and 50,000 keys under KV history, and its rollback: two minutes; needs what latency needs
	$(GO_TEST) -run '^$$' -tags $(TAGS),bench -bench Delete -benchtime 1x -timeout 30m -exec 'unshare --map-root-user --net --mount' ./internal/test/bench/latency
bench-entries: build ## measure an intention check, a match by source and a change of proxy-defaults beside 500 and 5,000 services: 30 s; VS=PATH adds a second binary; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '^entries$$' -vs '$(VS)' -rounds $(or $(ROUNDS),1) -seconds $(or $(SECONDS),2)
bench-envoy: build ## compare with the build VS=PATH on 20 Envoys with ten HTTP upstreams each; tune with TURNS and ROUNDS; needs Linux, and envoy or ENVOY=PATH
	$(GO) run ./internal/test/bench -bin $(BIN) -vs '$(VS)' -workload envoy -paired $(or $(TURNS),12) -rounds $(or $(ROUNDS),2)
bench-fleet: build ## stream changes to 5,000 simulated client agents: one minute; Linux only; tune with FLEET_AGENTS, FLEET_RATE and FLEET_SECONDS
	$(GO_TEST) -v -tags $(TAGS),bench -bench Fleet -benchtime 1x ./internal/test/bench/fleet
bench-gateway-federation: build ## compare a forwarded read through two mesh gateways with a direct one, and measure idle traffic: four minutes; RUN=Read or Idle selects a part; needs what the end-to-end suite needs
	$(GO_TEST) -v -run '^$$' -tags $(TAGS),e2e -bench '$(or $(value RUN),.)' -benchtime 1x -exec 'unshare --map-root-user --net' ./internal/test/e2e/gatewayfederation
bench-heartbeat: build ## measure the leader with 50,000 cluster registrations and a heartbeat every 10 s; Linux only
	$(GO_TEST) -run '^$$' -tags $(TAGS),e2e -bench . -benchtime 1x ./internal/test/e2e/loadbalancer
bench-k8s: build build-k8s ## time the first sync of 1,000 Kubernetes Services with 10,000 pods, and measure its memory; Linux only
	LICTOR='$(abspath $(BIN))' LICTOR_K8S_BINARY='$(abspath bin/lictor-k8s)' $(GO) test -C cmd/lictor-k8s -run '^$$' -bench . -benchtime 1x ./catalogsync
bench-latency: build ## time writes, locks, registrations and their first DNS answers with 5 ms per fsync and 1.5 ms per round trip: 30 s; VS=PATH runs a second build beside it; needs Linux 5.19, iproute2 and TUN devices
	LATENCY_VS='$(if $(VS),$(abspath $(VS)))' $(GO_TEST) -run '^$$' -tags $(TAGS),bench -bench Latency -benchtime 1x -exec 'unshare --map-root-user --net --mount' ./internal/test/bench/latency
bench-local: build ## time a graceful stop until DNS follows, a force-leave, and an agent's own health endpoint beside 2,000 services: two minutes; VS=PATH adds a second binary; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '^(leave|agent-health)$$' -vs '$(VS)' -rounds $(or $(ROUNDS),1)
bench-memory: build ## check the peak memory of deletes, restores, restarts and a follower's catch-up; needs Linux, and 2 GiB of disk space
	$(GO_TEST) -v -run '^$$' -tags $(TAGS),e2e -bench Memory -benchtime 1x -timeout 30m ./internal/test/e2e/crash
bench-paired: build ## compare with the build VS=PATH on the production workload, in short turns; tune with RUN, CLIENTS, TURNS, ROUNDS and HTTP2=1; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -vs '$(VS)' -run '$(value RUN)' $(if $(HTTP2),-http2) -paired $(or $(TURNS),60) -rounds $(or $(ROUNDS),3) -clients $(or $(CLIENTS),64)
bench-peering: build ## time a change until a peered cluster's Envoy has it, with 100 and 1,000 exported services: one minute; needs Linux, and envoy or ENVOY=PATH
	$(GO_TEST) -run '^$$' -tags $(TAGS),bench -bench . -benchtime 1x ./internal/test/bench/peerbench
bench-peers: build ## put one load on three servers of Lictor, and of CONSUL=PATH and ETCD=PATH if set: two minutes each; Linux only
	$(GO) run -C internal/test/bench/peers . agent $(abspath $(BIN))
	$(if $(CONSUL),$(GO) run -C internal/test/bench/peers . agent $(abspath $(CONSUL)))
	$(if $(ETCD),$(GO) run -C internal/test/bench/peers . etcd $(abspath $(ETCD)))
bench-production: build ## measure 200 applications on a cluster with TLS and ACLs; VS=PATH adds a second binary: 3 minutes each; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '^production$$' -vs '$(VS)' -rounds $(or $(ROUNDS),3) -seconds $(or $(SECONDS),3)
bench-proxy: build ## compare the built-in proxy with HAProxy over mutual TLS: 2 minutes; RUN=Requests, HTTP2 or Throughput selects a part; needs Linux and haproxy
	$(GO_TEST) -run '^$$' -tags $(TAGS),bench -bench '$(or $(value RUN),.)' -benchtime 1x ./internal/test/bench/proxybench
bench-quota: build ## measure one token's p99 while another sends ten times its rate quota: one minute; Linux only
	$(GO) run ./internal/test/bench -bin $(BIN) -run '^quota$$' -seconds 10
bench-reconnect: build ## kill a server while 5,000 simulated client agents stream over TLS: one minute; Linux only; tune as for fleet
	$(GO_TEST) -v -tags $(TAGS),bench -run '^$$' -bench Reconnect -benchtime 1x ./internal/test/bench/fleet
bench-scale: build ## measure server CPU per write, read and UI page at 2,000 and 20,000 nodes; Linux only; tune with SCALE_NODES, SCALE_MESH, SCALE_TOKENS and SCALE_MEMBERS
	$(GO_TEST) -v -tags $(TAGS),bench -run '^$$' -bench Scale -benchtime 1x -timeout 2h ./internal/test/bench/fleet
bench-siege: build ## measure client impact while each port is overloaded; tune with SIEGE_RUN, SIEGE_ROUNDS and SIEGE_TIME
	$(GO_TEST) -v -count=1 -tags $(TAGS),bench -timeout 2h ./internal/test/bench/overload
bench-steady: build ## measure the CPU of agents that only wait or run checks: two minutes; VS=PATH runs a second build beside it; Linux only
	STEADY_VS='$(if $(VS),$(abspath $(VS)))' $(GO_TEST) -v -tags $(TAGS),bench -run '^$$' -bench Steady -benchtime 1x ./internal/test/bench/fleet
bench-xds: build ## time one endpoint change reaching 1,000 xDS streams; Linux only
	$(GO_TEST) -v -tags $(TAGS),bench -run '^$$' -bench XDS -benchtime 20x ./internal/test/bench/fleet
