// Package migration moves a loaded Consul cluster to Lictor and back, using real processes on loopback. Run it with
// `make migration-test CONSUL=/path/to/consul`. It is written for Consul 1.7.3.
package migration
