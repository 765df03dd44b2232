// Package upgrade tests upgrades from the released commit ef655cd, using only the binaries. Run it with `make upgrade-test`.
//
// The fixture tests open data directories and a snapshot written by the release and compare the state row by row. The rolling
// upgrade test replaces the agents of a cluster one at a time under writes and blocking queries.
//
// LICTOR names the binary under test (default bin/lictor). LICTOR_RELEASED names the released binary; without it, the Makefile
// builds the release from git history.
//
// # Fixtures
//
// Each archive in testdata/ef655cd holds the data directories of a killed server and client, and state.snap, a snapshot of the
// state that the release reads from them. Every table has rows. Half of the test data is in a Raft snapshot and half in the log
// after it. All keys and tokens in the fixtures are for this test only.
//
// The fixtures do not expire: key and session TTLs restart with each leader, the CA root and check TTLs last a century, and
// extraction resets the modification time that server_rejoin_age_max is compared with.
//
// `make upgrade-fixtures` regenerates them with the released binary, on Linux. Do that only to add coverage: a fixture that
// no longer opens is a bug in the binary under test.
package upgrade
