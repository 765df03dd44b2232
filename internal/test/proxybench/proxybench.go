// Package proxybench compares a pair of built-in proxies with a pair of HAProxy processes. Run it on Linux with
// `make proxy-bench`; docs/mesh/overview.md describes the method.
package proxybench
