// Package fleet benchmarks the delivery of changes from three server processes to thousands of simulated client agents.
// Run it on Linux with `make fleet`. It reads these environment variables:
//
//	FLEET_AGENTS   simulated agents (5000)
//	FLEET_RATE     changes per second (100)
//	FLEET_SECONDS  duration of the write phase (30)
//	FLEET_PROFILE  directory for CPU and heap profiles of the first server (none)
//	LICTOR         server binary (bin/lictor)
//
// A simulated agent has one RPC connection, its own ACL token and ten delta streams. It takes no part in gossip.
package fleet
