// Package examples runs the programs in docs/examples against the built agent. Run it with `make examples-test`.
package examples
