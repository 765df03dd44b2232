// Package gatewayfederation tests WAN federation through mesh gateways with real agents, Envoy, ACLs and TLS. Run it with
// `make e2e SUITE=gateway-federation`, which gives it a network namespace of its own.
//
// It needs ip, ss, iptables, nsenter, and Envoy 1.36 or later in PATH, or ENVOY=/path/to/envoy. LICTOR replaces bin/lictor.
//
// Every datacenter has the same node names and private addresses, in two network namespaces:
//
//	servers s1, s2, s3 ------ client agent c1, mesh gateway, sidecars ------ WAN: only port 8443 is open
//	10.0.0.1 to 10.0.0.3      10.0.0.10                                      198.18.0.N
//
// The primary's servers cannot reach the WAN. A secondary's servers can dial out through NAT, but only while a test allows it.
package gatewayfederation
