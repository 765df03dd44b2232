// Package upgrade opens the data of every release, and tests the upgrade from the previous release and the rollback to it.
// It uses only binaries. Run it with `make e2e SUITE=upgrade`.
//
// The fixture tests open data directories and a snapshot written by a release and compare the state row by row. The rolling
// upgrade replaces the agents of two datacenters one at a time, with TLS and under writes and blocking queries, and then rolls
// them back. TestBlockingSteps tries each step on which the upgrade check blocks.
//
// LICTOR names the binary under test (default bin/lictor). The Makefile builds the previous release from git history as
// bin/lictor-COMMIT. No test runs an earlier one.
//
// # Fixtures
//
// In testdata/VERSION, wal.tar.gz, encrypted.tar.gz and boltdb.tar.gz each hold the data directories of a killed server and
// client, and state.snap, a snapshot of the state that the release reads from them. Every table of the release has rows, except
// those of enrollment and of gateway federation. Half of the test data is in a Raft snapshot and half in the log after it.
// The files data*_test.go and featuredata_test.go have the data that later releases added, such as the inventories of lictor apply.
//
// From 0.10.0 on, gateways.tar.gz holds the data directories and snapshots of a primary and a secondary datacenter that
// federate through mesh gateways, with federation states in both a Raft snapshot and the log.
//
// These do not expire: key and session TTLs restart with each leader, the CA root, check TTLs and both histories
// last a century, and extraction resets the modification time that server_rejoin_age_max is compared with.
//
// Four more fixtures hold an enrolled server and client (0.6.0/enrolled), an enrolled federation (0.7.0/federation), a cluster
// directory with its two hosts (0.5.0/directory), and what a server added to Consul's data directory (0.6.0/adopted).
// The first three have certificates that expire, so bin/lictor-skewable opens them with its clock at the time of the recording.
// The commit that added them has their generator.
//
// All keys and tokens in the fixtures are for this test only.
//
// `make upgrade-fixtures` records the fixtures of the last release, on Linux. Never replace one: a fixture that no longer opens
// is a bug in the binary under test.
package upgrade
