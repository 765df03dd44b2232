// Package clientcompat runs awkward but valid HTTP clients at a server and a client agent of the build under test.
// Each must succeed. Run it with make e2e SUITE=release-compat.
//
// To add a client, add a row to scenarios. It must check statuses and content, and may fail on time only after a deadline that
// a loaded machine meets easily. Check that it fails without the fix that it guards.
package clientcompat
