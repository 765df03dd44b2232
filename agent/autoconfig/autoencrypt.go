package autoconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"lictor/agent/router"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/consulwire/transport"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// With auto_encrypt.tls, a client agent requests its certificate over TLS without a client certificate, and renews it well
// before expiry. Servers accept only certificate requests on such connections.

// Backoff between failed requests.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// authorityOf trusts the built-in CA for agent certificates only, because it also signs service certificates.
// Besides domain, it accepts former trust domains and those of the roots, so certificates survive the move to the primary datacenter's root.
func authorityOf(domain string, roots []*x509.Certificate, former ...string) tlsconfig.MeshCA {
	domains := append([]string{domain}, former...)
	for _, root := range roots {
		for _, id := range root.URIs {
			domains = append(domains, id.Host)
		}
	}
	return tlsconfig.MeshCA{Roots: roots, IsAgent: func(c *x509.Certificate) bool {
		return slices.ContainsFunc(domains, func(d string) bool { return ca.IsAgent(c, d) })
	}}
}

// parseRoots returns the first certificate of each text. The rest is the chain of a company's CA, which also signs certificates
// outside the mesh.
func parseRoots(texts []string) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for _, text := range texts {
		certs, err := tlsconfig.Parse([]byte(text))
		if err != nil {
			return nil, err
		}
		all = append(all, certs[:min(1, len(certs))]...)
	}
	return all, nil
}

// persistedCert returns the certificate from before a restart, if it is valid and matches the configuration.
func (ac *Client) persistedCert(now time.Time) (*tlsconfig.AutoCert, error) {
	_, cert, err := ac.readPersisted(now)
	switch {
	case err != nil:
		return nil, err
	case now.Before(cert.Pair.Leaf.NotBefore):
		return nil, errors.New("persisted certificate is not valid yet")
	case !ac.matches(cert.Pair.Leaf):
		return nil, errors.New("the node name, datacenter or SANs have changed")
	}
	return cert, nil
}

// renewCert obtains and renews the certificate until ctx is done. The persisted certificate is used only until the first request
// succeeds, because the cluster or its CA may have been replaced while the agent was down.
func (ac *Client) renewCert(ctx context.Context, pool *rpc.Pool, route *router.Router) {
	if cert, err := ac.persistedCert(time.Now()); err == nil {
		ac.install(cert)
		ac.schedule = ca.RestoredSchedule(cert.Pair.Leaf.NotBefore, cert.Pair.Leaf.NotAfter)
		ac.cfg.Log.Info("auto_encrypt: using the persisted certificate until a new one is issued", "not_after", cert.Pair.Leaf.NotAfter.Format(time.RFC3339))
	} else if !errors.Is(err, fs.ErrNotExist) {
		ac.cfg.Log.Warn("auto_encrypt: ignoring the persisted certificate", "error", err)
	}
	backoff := retry.Backoff{Min: minBackoff, Max: maxBackoff, Jitter: true}
	for ctx.Err() == nil {
		changed := route.Servers.Changed()
		if err := ac.requestCert(ctx, pool, route); err != nil {
			if !errors.Is(err, router.ErrNoServers) && ctx.Err() == nil {
				ac.report("auto_encrypt", err)
			}
			retry.Wait(ctx, changed, backoff.Next())
			continue
		}
		ac.report("auto_encrypt", nil)
		backoff.Reset()
		ac.awaitRenewal(ctx)
	}
}

// requestCert requests a certificate. It persists and installs it, unless the current one is better.
func (ac *Client) requestCert(ctx context.Context, pool *rpc.Pool, route *router.Router) error {
	t, ok := route.Servers.Best()
	if !ok {
		return router.ErrNoServers
	}
	resp, err := ac.obtain(func(csr string) (*response, error) {
		args, err := rpc.Append(nil, &ca.SignRequest{Node: ac.cfg.NodeName, CSR: csr})
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, ac.cfg.Timeout)
		defer cancel()
		reply, err := ac.callSign(ctx, pool, t, args)
		if err != nil {
			route.ShouldRetry(err, t, true)
			return nil, err
		}
		var signed *ca.Signed
		if err := rpc.Decode(reply, &signed); err != nil || signed == nil {
			return nil, fmt.Errorf("decode certificate response: %w", err)
		}
		return &response{Cert: signed.Cert, Roots: signed.Roots}, nil
	})
	if err != nil {
		return err
	}
	granted, err := resp.granted()
	if err != nil || !ac.adopt(granted) {
		return err
	}
	if err := ac.persist(resp); err != nil {
		ac.cfg.Log.Warn("auto_encrypt: failed to persist the certificate", "error", err)
	}
	ac.install(granted)
	leaf := granted.Pair.Leaf
	ac.cfg.Log.Info("auto_encrypt: received certificate", "id", leaf.URIs[0].String(), "not_after", leaf.NotAfter.Format(time.RFC3339))
	return nil
}

// callSign calls ca.SignMethod in the server's protocol.
func (ac *Client) callSign(ctx context.Context, pool *rpc.Pool, t rpc.Target, args []byte) ([]byte, error) {
	h := rpc.Header{Token: ac.cfg.AgentToken()}
	if !t.IsConsul() {
		return pool.Call(ctx, t, h, ca.SignMethod.Name, args)
	}
	client := outbound.Client{Conn: transport.BootstrapConn{Dial: ac.cfg.DialConsul, Target: t}, Server: outbound.Server{Datacenter: ac.cfg.Datacenter, Version: t.ConsulVersion}}
	return client.Call(ctx, h, ca.SignMethod.Name, args)
}

func parseGrant(signed *ca.Signed, key []byte) (*tlsconfig.AutoCert, error) {
	pair, err := tls.X509KeyPair([]byte(signed.Cert), key)
	if err != nil {
		return nil, fmt.Errorf("parse certificate: %w", err)
	}
	if pair.Leaf == nil {
		if pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]); err != nil {
			return nil, fmt.Errorf("parse certificate: %w", err)
		}
	}
	if len(pair.Leaf.URIs) != 1 {
		return nil, errors.New("certificate must have exactly one URI SAN")
	}
	roots, err := parseRoots(signed.Roots)
	if err != nil {
		return nil, fmt.Errorf("parse CA roots: %w", err)
	}
	return &tlsconfig.AutoCert{Pair: &pair, MeshCA: authorityOf(pair.Leaf.URIs[0].Host, roots)}, nil
}
