// Package peerbench measures how a change in one cluster reaches an Envoy in its peer. Run it on Linux with
// `make bench SUITE=peering`; docs/internals/benchmarks.md describes the method.
package peerbench
