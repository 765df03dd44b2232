package socket

import (
	"context"
	"net"
	"net/netip"
)

// DialFrom connects over TCP from a source address. The kernel chooses the source if that address is unspecified or cannot
// reach the target, as a loopback address cannot reach another host.
func DialFrom(ctx context.Context, source netip.Addr, address string) (net.Conn, error) {
	var d net.Dialer
	if source = source.Unmap(); source.IsValid() && !source.IsUnspecified() {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		targets, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // an IP address needs no DNS query
		if err != nil {
			return nil, err
		}
		if reaches(source, targets) {
			d.LocalAddr, d.Control = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0)), deferPort
		}
	}
	return d.DialContext(ctx, "tcp", address)
}

// reaches reports whether there are targets in the address family of source, and all of those are in its scope.
func reaches(source netip.Addr, targets []netip.Addr) (found bool) {
	for _, target := range targets {
		if target = target.Unmap(); target.Is4() != source.Is4() {
			continue
		}
		if target.IsLoopback() != source.IsLoopback() || target.IsLinkLocalUnicast() != source.IsLinkLocalUnicast() {
			return false
		}
		found = true
	}
	return found
}
