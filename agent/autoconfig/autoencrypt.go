package autoconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"lictor/agent/router"
	"lictor/internal/mesh/ca"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/tlsconfig"
)

// With auto_encrypt.tls a client agent has no certificate of its own at first. It asks the servers for one over TLS in
// which it is a stranger, so that they answer nothing but such requests, and asks again long before it expires.

// The pauses between requests that fail.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// authorityOf is the authority in the replicated state, as it is to be trusted: it signs for services too.
func authorityOf(domain string, roots []*x509.Certificate) tlsconfig.Authority {
	return tlsconfig.Authority{Roots: roots, IsAgent: func(c *x509.Certificate) bool { return ca.IsAgent(c, domain) }}
}

func parseAll(texts []string) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for _, text := range texts {
		some, err := tlsconfig.Parse([]byte(text))
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// renewCert asks for a certificate and for the next one in time, until the agent stops.
func (ac *Client) renewCert(pool *rpc.Pool) {
	again := minBackoff
	for ac.Ctx.Err() == nil {
		changed := ac.route.Servers.Changed()
		granted, err := ac.requestCert(pool)
		if err != nil {
			if !errors.Is(err, router.ErrNoServers) && ac.Ctx.Err() == nil {
				ac.Log.Warn("auto_encrypt: no certificate was given", "error", err)
			}
			retry.Wait(ac.Ctx, changed, again/2+rand.N(again/2))
			again = min(2*again, maxBackoff)
			continue
		}
		again = minBackoff
		ac.certs.Grant(granted)
		leaf := granted.Pair.Leaf
		ac.Log.Info("auto_encrypt: this agent has a certificate", "id", leaf.URIs[0].String(), "not_after", leaf.NotAfter.Format(time.RFC3339))
		retry.Wait(ac.Ctx, nil, renewalDelay(leaf, leaf.NotBefore))
	}
}

// renewalDelay is how long to wait with asking for the next certificate: until between half and two thirds of this one's time
// have passed, so that agents that have started together do not ask together. One that begins in the future is older than this
// agent's clock can tell. One that was given just now is as old as at its beginning, whatever the clock says, which may be wrong by
// more than its time.
func renewalDelay(leaf *x509.Certificate, now time.Time) time.Duration {
	if now.Before(leaf.NotBefore) {
		return minBackoff
	}
	life := max(leaf.NotAfter.Sub(leaf.NotBefore), minBackoff)
	at := leaf.NotBefore.Add(ca.RenewAfter(life))
	return max(at.Sub(now), minBackoff)
}

// requestCert asks the best server for a certificate.
func (ac *Client) requestCert(pool *rpc.Pool) (*tlsconfig.Granted, error) {
	t, ok := ac.route.Servers.Best()
	if !ok {
		return nil, router.ErrNoServers
	}
	csr, key, err := ac.certRequest(ac.Cfg.Auto.Encrypt.DNSSAN, ac.Cfg.Auto.Encrypt.IPSAN)
	if err != nil {
		return nil, err
	}
	args, err := rpc.Append(nil, &ca.SignRequest{Node: ac.Cfg.Node.Name, CSR: string(csr)})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ac.Ctx, ac.Cfg.Limits.RPCClientTimeout)
	defer cancel()
	reply, err := pool.Call(ctx, t, rpc.Header{Token: ac.Tokens.Agent()}, ca.SignMethod.Name, args)
	if err != nil {
		ac.route.ShouldRetry(err, t, true)
		return nil, err
	}
	var signed *ca.Signed
	if err := rpc.Decode(reply, &signed); err != nil || signed == nil {
		return nil, fmt.Errorf("an answer that cannot be read: %w", err)
	}
	return parseGrant(signed, key)
}

// certRequest makes a key and a request for a certificate of this agent, with further names and addresses.
func (ac *Client) certRequest(names, addresses []string) (csr, key []byte, err error) {
	ips := []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, text := range addresses {
		ips = append(ips, net.ParseIP(text))
	}
	dc := ac.Cfg.Node.Datacenter
	return ca.NewRequest(dc, ac.Cfg.Node.Name, append([]string{"localhost", "client." + dc + "." + tlsconfig.Domain(ac.Cfg.DNS.Domain)}, names...), ips)
}

func parseGrant(signed *ca.Signed, key []byte) (*tlsconfig.Granted, error) {
	pair, err := tls.X509KeyPair([]byte(signed.Cert), key)
	if err != nil {
		return nil, fmt.Errorf("the certificate: %w", err)
	}
	if pair.Leaf == nil {
		if pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]); err != nil {
			return nil, fmt.Errorf("the certificate: %w", err)
		}
	}
	if len(pair.Leaf.URIs) != 1 {
		return nil, errors.New("the certificate has not exactly one URI")
	}
	roots, err := parseAll(signed.Roots)
	if err != nil {
		return nil, fmt.Errorf("the authorities: %w", err)
	}
	return &tlsconfig.Granted{Pair: &pair, Authority: authorityOf(pair.Leaf.URIs[0].Host, roots)}, nil
}
