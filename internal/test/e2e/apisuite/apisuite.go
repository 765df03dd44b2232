// Package apisuite runs the tests of Consul's Go client (github.com/hashicorp/consul/api, MPL-2.0) against the built agent.
// Each file VERSION.txt lists the tests of one version of that module that must pass. Run them with `make e2e SUITE=api`.
package apisuite
