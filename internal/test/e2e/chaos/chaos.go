// Package chaos contains black-box fault injection tests (build tag e2e, `make e2e SUITE=chaos`) and exports nothing. The tests run
// each agent as a real process in its own network namespace. While clients read and write, they partition, pause and kill
// servers, transfer leadership, reset TCP connections and restart proxies at random, then check the clients' history.
//
// A KV history must satisfy these properties:
//
//   - Put, cas, delete and consistent reads are linearizable.
//   - They are also linearizable with default reads, except that a leader paused during a request may return a value that
//     was current while it held its lease.
//   - A stale read never returns a value that was never written or whose write was refused, and one process's stale reads
//     are monotonic.
//
// A write without a response is indeterminate: it may be applied at any later time, or never. Only a definite rejection,
// such as "No cluster leader", counts as not applied.
//
// Other clients contend for locks through the API and through `lictor lock`, which is sometimes paused. Each holder writes
// to a register in a transaction that checks its session and reads the lock. A session that has lost a lock must never
// write under it again, and the lock's fencing token (CreateIndex, LockIndex) must never decrease, either in real time or in
// Raft log order.
//
// The federation tests connect datacenters through TUN devices, so that this process can delay or drop packets and cut
// links. Each of those tests documents what it checks.
package chaos
