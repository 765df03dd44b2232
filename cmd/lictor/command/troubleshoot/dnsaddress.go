package troubleshoot

import (
	"context"
	"net"
	"slices"
	"strings"

	"lictor/internal/foundation/sys/socket"
)

// dnsAddress returns the address of an agent's DNS listener that this machine can reach, or "". apiHost is the host of the
// agent's HTTP API, and local reports whether that is this machine.
func dnsAddress(listeners []string, apiHost string, local bool) string {
	best := ""
	for _, listener := range listeners {
		address, udp := strings.CutPrefix(listener, "udp://")
		host, port, err := net.SplitHostPort(address)
		switch ip := net.ParseIP(host); {
		case !udp || err != nil:
		case ip.IsUnspecified() && local:
			return net.JoinHostPort("127.0.0.1", port)
		case ip.IsUnspecified() || host == apiHost:
			return net.JoinHostPort(apiHost, port)
		case best == "" && (local || !ip.IsLoopback()):
			best = address
		}
	}
	return best
}

// isLocalHost reports whether a name or address belongs to this machine.
func isLocalHost(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, socket.LookupTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // a name that only a proxy can resolve is remote
	own, _ := net.InterfaceAddrs()
	return host == "" || slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}
