// Package consultransport tests the server side of package consulwire/transport with the Consul client of package consulrpc.
package consultransport
