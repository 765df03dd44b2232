// Package overload contains an overload test (build tag bench, `make bench SUITE=siege`). Unauthenticated clients attack each port of a server
// while probes send normal requests. For each attack, the test prints probe latency against a baseline, and the server's memory,
// open files and CPU time. The package exports nothing.
//
// The attacker is a separate, rate-limited process with the lowest priority and its own loopback address. Baseline and attack
// phases alternate, so that other load on the machine affects both. The HTTP and UDP DNS probes reuse a connection, the HTTPS and
// TCP DNS probes open one per request, and the RPC probe goes through a client agent.
package overload
