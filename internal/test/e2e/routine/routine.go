// Package routine checks that applications notice nothing of routine operations on an enrolled cluster.
// Its timing is the default, except that certificates are valid for a minute.
// Run it with make e2e SUITE=routine, on Linux. It needs ip, patroni, postgres and psql in PATH.
//
// The suite has three parts:
//
//   - setup_test.go creates the cluster, and adds and removes hosts. Each agent has its own loopback address.
//   - applications_test.go lists the applications. They run throughout, and report every disturbance.
//   - operations_test.go lists the operations, which run in order. After each, no application may have reported anything.
//     restart_test.go restarts several agents at once.
//     enrollment_test.go has those that change hosts, keys and certificates, and the list for TestHostTurnover.
//
// busy_test.go runs the same applications beside one that saturates a server. fleet_test.go rotates with 100 client agents.
//
// The suite's own clients have no retry loops. The only tolerated error is a failed connection to an agent while that agent
// restarts. An HTTP error status, SERVFAIL or a wrong response fails the test even then.
//
// Give a new application a row in TestApplicationsNoticeDisturbances too, which shows that it can fail.
package routine
