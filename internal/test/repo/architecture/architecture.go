// Package architecture contains tests that enforce repository-wide rules: import layers, library ownership, folder layout,
// decoding of untrusted input, and links in the documentation. The package exports nothing.
package architecture
