// Package latency measures requests to a cluster with slow disks and a slow network. Run it on Linux with
// `make bench SUITE=latency`; docs/internals/benchmarks.md describes the method.
package latency
