// Package proxybench compares a pair of built-in proxies with a pair of HAProxy processes. Run it on Linux with
// `make bench SUITE=proxy`; internal/test/bench/README.md describes the method.
//
// LICTOR is the absolute path of another binary to measure. If PROFILES names a directory, BenchmarkRequests starts the
// HTTP proxies with -pprof-addr and saves their CPU, allocation and heap profiles there. BenchmarkHTTP2 saves CPU and
// allocation profiles under the same names, so select one of the two.
package proxybench
