// Package fleet benchmarks server processes of the built binary against a large simulated fleet. It needs Linux.
//
// `make bench SUITE=fleet` delivers changes from three servers to simulated client agents, and `make bench SUITE=reconnect` kills a follower meanwhile.
// A simulated agent has one RPC connection, its own ACL token and ten delta streams. It takes no part in gossip.
//
//	FLEET_AGENTS   simulated agents (5000)
//	FLEET_RATE     changes per second (100; 20 for reconnect-bench)
//	FLEET_SECONDS  duration of the write phase (30)
//
// `make bench SUITE=scale` measures the leader's CPU time per operation for catalogs of several sizes, and marks the missed targets.
//
//	SCALE_NODES    catalog sizes, smallest first (2000,20000)
//	SCALE_MESH     mesh services, each with a simulated transparent sidecar (1000)
//	SCALE_TOKENS   tokens, each with a blocking query (3000)
//	SCALE_MEMBERS  simulated gossip members (5000)
//	SCALE_WRITES   if set, skips the reads and the web UI
//
// `make bench SUITE=dataplane` serves simulated consul-dataplane pods from three servers, and kills the leader.
//
//	FLEET_PODS     simulated pods (2000)
//
// `make bench SUITE=steady` measures real servers and client agents while nothing changes. It profiles the client agents.
//
//	FLEET_SECONDS  duration of the measurement (60)
//
// All benchmarks read these variables:
//
//	FLEET_PROFILE  directory for CPU and heap profiles of the leader (dataplane: a survivor); scale-bench profiles each row that misses its target (none)
//	LICTOR         server binary (bin/lictor)
package fleet
