// Package latency measures requests to a cluster with slow disks and a slow network. Run it on Linux with
// `make bench SUITE=latency`; internal/test/bench/README.md describes the method.
package latency
