// Package upgrade tests upgrades from the releases 0.1.0 (ef655cd), 0.2.0 (8fc11c4e) and 0.3.0 (835bec73), using only the
// binaries. Run it with `make upgrade-test`.
//
// The fixture tests open data directories and a snapshot written by a release and compare the state row by row. The rolling
// upgrade tests replace the agents of two datacenters one at a time, with TLS and under writes and blocking queries. They start
// from 0.1.0 and 0.3.0, and the latter also rolls back before it finalizes the upgrade.
//
// LICTOR names the binary under test (default bin/lictor). LICTOR_RELEASED names the binary of 0.1.0, LICTOR_PREVIOUS that
// of 0.2.0 and LICTOR_LATEST that of 0.3.0; without them, the Makefile builds the releases from git history.
//
// # Fixtures
//
// Each archive in testdata/COMMIT holds the data directories of a killed server and client, and state.snap, a snapshot of the
// state that the release reads from them. Every table has rows. Half of the test data is in a Raft snapshot and half in the log
// after it. Those of 0.2.0 also have KV history, named ports and peerings. Those of 0.3.0 add quotas, health history,
// cluster registrations and held deletes.
// All keys and tokens in the fixtures are for this test only.
//
// The fixtures do not expire: key and session TTLs restart with each leader, the CA root, check TTLs and both histories
// last a century, and extraction resets the modification time that server_rejoin_age_max is compared with.
//
// `make upgrade-fixtures` regenerates them with the released binaries, on Linux. Do that only to add coverage: a fixture that
// no longer opens is a bug in the binary under test.
package upgrade
