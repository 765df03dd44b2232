// Package counterparts follows the manual's examples with the real programs that the agent works with, such as an S3 server, an
// identity provider and a DNS resolver. Other suites use mocks for the faults that a real program cannot stage.
//
// Each test runs in its own network, mount and PID namespaces, so it can use the manual's ports and paths, and reaches no other host.
// .ci/install and .ci/counterparts install the programs. Run the suite with `make e2e SUITE=counterparts`. RUN=REGEXP selects tests.
package counterparts
