// Package clientcompat runs awkward but valid HTTP clients at a server and a client agent, of a release and of the build under
// test. What works with the release must work with the build. Run it with make e2e SUITE=release-compat.
//
// To add a client, add a row to scenarios. It must check statuses and content, and may fail on time only after a deadline that
// a loaded machine meets easily. If it reproduces a bug of 0.6.0, also name it in TestControl.
package clientcompat
