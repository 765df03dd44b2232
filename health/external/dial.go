package external

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"

	"lictor/health"
	"lictor/internal/foundation/telemetry"
)

// errNotAllowed means that the allow list refused every address of a target.
var errNotAllowed = errors.New("is not in external_checks.allowed_cidrs")

// An allowList restricts the connections of checks to the allowed networks.
type allowList struct {
	networks []netip.Prefix
	refused  *telemetry.Counter
}

// permit returns an error that wraps errNotAllowed, unless a resolved address is allowed.
func (l allowList) permit(address string) error {
	target, err := netip.ParseAddrPort(address)
	ip := target.Addr().Unmap()
	// Connecting to an unspecified address reaches this host.
	if err == nil && !ip.IsUnspecified() && slices.ContainsFunc(l.networks, func(p netip.Prefix) bool { return p.Contains(ip) }) {
		return nil
	}
	l.refused.Inc()
	return fmt.Errorf("address %s %w", address, errNotAllowed)
}

// dial connects through the operating system. It decides on the resolved address just before each connection attempt, so neither a
// DNS record nor a redirect can lead elsewhere.
func (l allowList) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var attempted atomic.Bool
	d := net.Dialer{Control: func(_, resolved string, _ syscall.RawConn) error {
		err := l.permit(resolved)
		if err == nil {
			attempted.Store(true)
		}
		return err
	}}
	conn, err := d.DialContext(ctx, network, address)
	if attempted.Load() && errors.Is(err, errNotAllowed) { // of several addresses, the dialer reports only the first
		return nil, fmt.Errorf("dial %s %s: failed to connect to its allowed addresses", network, address)
	}
	return conn, err
}

// restrict applies the list to a dialer that takes only IP addresses.
func (l allowList) restrict(dial health.DialFunc) health.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if err := l.permit(address); err != nil {
			return nil, err
		}
		return dial(ctx, network, address)
	}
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
