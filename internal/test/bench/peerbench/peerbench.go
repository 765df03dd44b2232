// Package peerbench measures how a change in one cluster reaches an Envoy in its peer. Run it on Linux with
// `make bench SUITE=peering`; internal/test/bench/README.md describes the method.
package peerbench
