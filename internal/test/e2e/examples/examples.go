// Package examples runs the programs in docs/examples against the built agent. Run it with `make e2e SUITE=examples`.
package examples
