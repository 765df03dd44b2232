// Package soak contains a black-box soak test (build tag e2e, `make e2e SUITE=soak`). It runs three servers and a client agent for an hour
// (SOAK_TIME) under a lock and session workload, and kills the leader every minute. It uses only the agents' processes and their
// API, through Consul's Go client. The package exports nothing.
//
// The test checks these invariants:
//
//   - A lock never returns to an earlier holder. Each holder writes to a register in a transaction that checks its
//     session and reads the lock. In the order of the register's ModifyIndex, the lock's fencing token (CreateIndex,
//     LockIndex) never decreases, and each token belongs to one session.
//   - A semaphore never has more holders than its limit.
//   - A renewed session stays alive. Any other session expires no earlier than twice its TTL, and soon after that
//     time has passed under one leader.
//   - No process exits unexpectedly, and goroutines, memory and open files do not grow after warm-up.
package soak
