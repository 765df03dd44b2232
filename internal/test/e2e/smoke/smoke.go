// Package smoke runs the built binary as three servers and a client agent. It is the only end-to-end suite in `make test`.
package smoke
