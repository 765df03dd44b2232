// Package guides runs the commands of the manual as written, and compares their output with the output that the page shows.
// Run it with make e2e SUITE=guides; RUN=REGEXP selects pages by their path, such as RUN=locks.
//
// It covers README.md, every page in docs/guides, and any other page in docs that has a directive, except those of the production suite.
// Each page gets one bash, its own network and process namespaces, and a temporary directory with links to bin/lictor, Makefile, dist and docs.
// The binary is also in PATH, and make does not rebuild it. README.md also runs in an interactive zsh.
//
// RUN=in-order follows all of docs/guides in the order of their links, in one interactive zsh and one directory. There, only getting started
// puts the binary in PATH, and another terminal inherits no variables. A guide must stop its background jobs and unset its CONSUL_ variables.
//
// Package manual describes the code blocks, the directives and the comparison. In a condition, "ready [PORT]" succeeds once the
// agent on that HTTP port has a leader and a server is in the catalog, and "opens URL" once that address serves a web page.
// A page needs such a condition for each address of the web UI that it names.
//
// The suite also starts the Makefile's demonstrations, and tries the addresses and commands that they print.
package guides
