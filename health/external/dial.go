package external

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"lictor/health"
	"lictor/internal/telemetry"
)

// allowListDialer returns a dialer that connects only to the allowed networks. It decides on the resolved address just before
// each connection attempt, so neither a DNS record nor a redirect can lead elsewhere.
func allowListDialer(allowed []netip.Prefix, refused *telemetry.Counter) health.DialFunc {
	d := &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		target, err := netip.ParseAddrPort(address)
		ip := target.Addr().Unmap()
		// Connecting to an unspecified address reaches this host.
		if err == nil && !ip.IsUnspecified() && slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(ip) }) {
			return nil
		}
		refused.Inc()
		return fmt.Errorf("address %s is not in external_checks.allowed_cidrs", address)
	}}
	return d.DialContext
}

// withoutClientCertificate keeps the CAs of a TLS configuration and drops its certificate. Whoever registers a check chooses its
// target, and must not be able to send requests with a server's identity.
func withoutClientCertificate(agentTLS func() *tls.Config) func() *tls.Config {
	if agentTLS == nil {
		return nil
	}
	return func() *tls.Config {
		c := agentTLS().Clone()
		c.Certificates, c.GetClientCertificate = nil, nil
		return c
	}
}
