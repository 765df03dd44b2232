// Package upgrade tests upgrades from every release, using only the binaries. Run it with `make e2e SUITE=upgrade`.
//
// The fixture tests open data directories and a snapshot written by a release and compare the state row by row. The rolling
// upgrade tests replace the agents of two datacenters one at a time, with TLS and under writes and blocking queries. They start
// from each release, and all but that of 0.1.0 also roll back.
//
// LICTOR names the binary under test (default bin/lictor). The Makefile builds each release from git history as bin/lictor-COMMIT.
// The tests named TestRelease... have a subtest for each release that they apply to, so RUN=TestRelease/0.7.0 selects those of 0.7.0.
//
// # Fixtures
//
// Each archive in testdata/VERSION holds the data directories of a killed server and client, and state.snap, a snapshot of the
// state that the release reads from them. Every table has rows, except those of enrollment and of gateway federation.
// Half of the test data is in a Raft snapshot and half in the log after it.
// Those of 0.2.0 also have KV history, named ports and peerings. Those of 0.3.0 add quotas, health history,
// cluster registrations and held deletes. Those of 0.4.0 add query conditions, tag overrides and retired CA roots.
// Those of 0.5.0 and 0.6.0 have the stored format of 0.4.0. Those of 0.7.0 add the origin of a replication source.
// Those of 0.9.0 add mesh traffic between peers. Those of a patch release have the stored format of its minor version.
//
// From 0.10.0 on, gateways.tar.gz is a further fixture. It holds the data directories and snapshots of a primary and a secondary
// datacenter that federate through mesh gateways, with federation states in both a Raft snapshot and the log.
//
// Four more fixtures hold an enrolled server and client (0.6.0/enrolled), an enrolled federation (0.7.0/federation), a cluster
// directory with its two hosts (0.5.0/directory), and what a server added to Consul's data directory (0.6.0/adopted).
// The first three have certificates that expire, so bin/lictor-skewable opens them with its clock at the time of the recording.
//
// All keys and tokens in the fixtures are for this test only.
//
// The others do not expire: key and session TTLs restart with each leader, the CA root, check TTLs and both histories
// last a century, and extraction resets the modification time that server_rejoin_age_max is compared with.
//
// `make upgrade-fixtures RUN=VERSION` generates them with the released binary, on Linux. Never replace one:
// a fixture that no longer opens is a bug in the binary under test.
package upgrade
