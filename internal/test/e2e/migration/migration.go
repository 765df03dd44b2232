// Package migration runs Lictor beside Consul, and moves loaded clusters from one to the other, using real processes on loopback.
// Run it with `make e2e SUITE=migration CONSUL=/path/to/consul`. It is written for Consul 1.7.3.
package migration
