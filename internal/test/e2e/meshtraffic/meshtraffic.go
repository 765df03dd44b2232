// Package meshtraffic sends the traffic of real programs through built-in proxies. Run it with `make e2e SUITE=mesh`, which
// gives it a network namespace with only a loopback interface.
//
// It needs ip, iptables, h2load, nginx, grpcurl and traefik in PATH, and the module websockets for /usr/bin/python3.
// It also runs the previous release. LICTOR replaces bin/lictor.
package meshtraffic
