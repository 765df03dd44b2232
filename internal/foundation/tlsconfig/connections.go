package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Incoming returns the server-side configuration for a protocol. Each handshake uses the current certificates and settings.
func (s *Store) Incoming(p Protocol) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: nextProtos(p), GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return s.current.Load().incoming(p)
	}}
}

// IncomingUnauthenticated returns the server-side configuration for agents that request their first certificate. It does not ask
// for a client certificate.
func (s *Store) IncomingUnauthenticated() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := s.current.Load().incoming(RPC)
		if err == nil {
			c.ClientAuth = tls.NoClientCert
		}
		return c, err
	}}
}

// nextProtos returns the ALPN protocols to offer.
func nextProtos(p Protocol) []string {
	if p == HTTPS {
		return []string{"h2", "http/1.1"}
	}
	return nil
}

var errNoCertificate = errors.New("no TLS certificate is configured")

func (st *state) incoming(p Protocol) (*tls.Config, error) {
	m, pair := &st.byProtocol[p], st.pair(p)
	if pair == nil {
		return nil, errNoCertificate
	}
	c := &tls.Config{MinVersion: m.version, CipherSuites: m.suites, NextProtos: nextProtos(p), Certificates: []tls.Certificate{*pair},
		// A resumed session would rely on certificates that may have been replaced since.
		SessionTicketsDisabled: true}
	switch {
	case m.VerifyIncoming:
		c.ClientAuth = tls.RequireAndVerifyClientCert
	case p == RPC && (len(m.roots) > 0 || len(st.meshCA.Roots) > 0):
		c.ClientAuth = tls.VerifyClientCertIfGiven // lets a peer prove that it is a server
	}
	c.ClientCAs = pool(m.roots, st.meshCA.Roots, st.autoCert.roots())
	c.VerifyConnection = func(conn tls.ConnectionState) error { return st.verifyClient(m, conn.VerifiedChains) }
	return c, nil
}

// ErrNotAgent means that the peer's certificate was signed by the mesh CA but does not identify an agent.
var ErrNotAgent = errors.New("not an agent certificate")

// verifyClient accepts any certificate that chains to ca_file or ca_path, but only agent certificates from the mesh CA. Empty
// chains mean that the peer sent no certificate; ClientAuth decides whether that is allowed.
func (st *state) verifyClient(m *loadedSettings, chains [][]*x509.Certificate) error {
	if len(chains) == 0 {
		return nil
	}
	for _, chain := range chains {
		if slices.ContainsFunc(m.roots, chain[len(chain)-1].Equal) {
			return nil
		}
	}
	leaf := chains[0][0]
	if st.meshCA.acceptsAgent(leaf) || st.autoCert != nil && st.autoCert.acceptsAgent(leaf) {
		return nil
	}
	return fmt.Errorf("%w: issued for %q", ErrNotAgent, leaf.URIs)
}

func (a *MeshCA) acceptsAgent(leaf *x509.Certificate) bool {
	return a.IsAgent != nil && a.IsAgent(leaf)
}

func (g *AutoCert) roots() []*x509.Certificate {
	if g == nil {
		return nil
	}
	return g.Roots
}

// ErrNotServer means that the peer has not proven to be a server of this datacenter.
var ErrNotServer = errors.New("certificate does not identify a server in this datacenter")

// VerifyServer returns ErrNotServer unless the peer is a server of this datacenter. The check applies only if both verify_incoming
// and verify_server_hostname are set; otherwise every peer passes. A nil state means a plaintext connection. The chain must lead to
// ca_file or ca_path: a certificate from the mesh CA never identifies a server.
func (s *Store) VerifyServer(state *tls.ConnectionState) error {
	st := s.current.Load()
	m := &st.byProtocol[RPC]
	if !m.VerifyIncoming || !m.VerifyName {
		return nil
	}
	if state == nil || len(state.PeerCertificates) == 0 {
		return ErrNotServer
	}
	leaf := state.PeerCertificates[0]
	if err := leaf.VerifyHostname(ServerName(st.Datacenter, st.Domain)); err != nil {
		return fmt.Errorf("%w: %w", ErrNotServer, err)
	}
	if err := verify(state.PeerCertificates, pool(m.roots), x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("%w: %w", ErrNotServer, err)
	}
	return nil
}

// CheckOwnServerName returns ErrNotServer if this agent's RPC certificate lacks the server name, so that peers with
// verify_server_hostname would reject it. It returns nil if that setting is off here or there is no certificate.
func (s *Store) CheckOwnServerName() error {
	st := s.current.Load()
	pair := st.pair(RPC)
	if pair == nil || !st.byProtocol[RPC].VerifyName {
		return nil
	}
	if err := pair.Leaf.VerifyHostname(ServerName(st.Datacenter, st.Domain)); err != nil {
		return fmt.Errorf("%w: %w", ErrNotServer, err)
	}
	return nil
}

// verify checks that a chain, leaf first, leads to one of roots.
func verify(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errNoCertificate
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: pool(chain[1:]), CurrentTime: time.Now(), KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}

// Outgoing returns the configuration for dialing a datacenter's servers, or nil for plaintext. An empty datacenter means the local
// one.
func (s *Store) Outgoing(datacenter string) *tls.Config {
	st := s.current.Load()
	m := &st.byProtocol[RPC]
	if !m.VerifyOutgoing && !st.Auto {
		return nil
	}
	name := ""
	if m.VerifyName {
		name = s.ServerName(datacenter)
	}
	return st.clientConfig(m, name)
}

var errNoCA = errors.New("no CA is configured to verify certificates")

// OutgoingGossip returns the configuration for gossip with a server of the datacenter, or of any datacenter if it is empty. Only
// servers gossip over TLS, so both sides are verified regardless of verify_incoming, verify_outgoing and verify_server_hostname.
func (s *Store) OutgoingGossip(datacenter string) (*tls.Config, error) {
	st := s.current.Load()
	m := &st.byProtocol[RPC]
	if m.pair == nil {
		return nil, errNoCertificate
	}
	if len(m.roots) == 0 {
		return nil, errNoCA
	}
	c := st.clientConfig(m, "")
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return st.verifyGossip(state.PeerCertificates, datacenter, x509.ExtKeyUsageServerAuth)
	}
	return c, nil
}

// VerifyGossip returns ErrNotAnyServer unless the connecting peer is a server of some datacenter.
func (s *Store) VerifyGossip(state *tls.ConnectionState) error {
	return s.current.Load().verifyGossip(state.PeerCertificates, "", x509.ExtKeyUsageClientAuth)
}

// ErrNotAnyServer means that a gossip peer has not proven to be a server, or belongs to the wrong datacenter.
var ErrNotAnyServer = errors.New("certificate does not identify a server")

func (st *state) verifyGossip(chain []*x509.Certificate, datacenter string, usage x509.ExtKeyUsage) error {
	if err := verify(chain, pool(st.byProtocol[RPC].roots), usage); err != nil {
		return fmt.Errorf("%w: %w", ErrNotAnyServer, err)
	}
	if datacenter != "" {
		if err := chain[0].VerifyHostname(ServerName(datacenter, st.Domain)); err != nil {
			return fmt.Errorf("%w of datacenter %q: %w", ErrNotAnyServer, datacenter, err)
		}
		return nil
	}
	for _, name := range chain[0].DNSNames {
		if isServerName(name, st.Domain) {
			return nil
		}
	}
	return fmt.Errorf("%w: its names %q do not include %s", ErrNotAnyServer, chain[0].DNSNames, ServerName("<datacenter>", st.Domain))
}

// isServerName reports whether name has the form server.<datacenter>.<domain>.
func isServerName(name, domain string) bool {
	rest, ok := strings.CutPrefix(strings.ToLower(name), "server.")
	datacenter, inDomain := strings.CutSuffix(rest, "."+strings.ToLower(Domain(domain)))
	return ok && inDomain && datacenter != "" && !strings.ContainsAny(datacenter, ".*")
}

// OutgoingUnauthenticated returns the configuration with which an agent requests its first certificate. It is never nil. The server
// is verified only if a CA is configured.
func (s *Store) OutgoingUnauthenticated() *tls.Config {
	st := s.current.Load()
	m := &st.byProtocol[RPC]
	name := ""
	if m.VerifyName {
		name = ServerName(st.Datacenter, st.Domain)
	}
	return st.clientConfig(m, name)
}

// clientConfig requires the server's certificate to have name, unless that is empty. Without a CA it verifies nothing.
func (st *state) clientConfig(m *loadedSettings, name string) *tls.Config {
	roots, hasCA := pool(m.roots), len(m.roots) > 0
	return &tls.Config{
		// VerifyConnection does the verification. ServerName stays empty because SNI is sent in plaintext.
		MinVersion: m.version, CipherSuites: m.suites, InsecureSkipVerify: true,
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if pair := st.pair(RPC); pair != nil {
				if st.refused != nil && pair != st.fromFiles[RPC].pair && request.SupportsCertificate(pair) != nil {
					st.refused()
				}
				return pair, nil
			}
			return &tls.Certificate{}, nil
		},
		VerifyConnection: func(state tls.ConnectionState) error {
			if !hasCA {
				return nil
			}
			if err := verify(state.PeerCertificates, roots, x509.ExtKeyUsageServerAuth); err != nil || name == "" {
				return err
			}
			return state.PeerCertificates[0].VerifyHostname(name)
		},
	}
}

// Checks returns the configuration for health checks that use the agent's certificate. It captures the current CAs and settings, so
// call it for each connection.
func (s *Store) Checks() *tls.Config {
	st := s.current.Load()
	m := &st.byProtocol[RPC]
	c := &tls.Config{MinVersion: m.version, CipherSuites: m.suites, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if pair := s.current.Load().pair(RPC); pair != nil {
			return pair, nil
		}
		return &tls.Certificate{}, nil
	}}
	if len(m.roots) > 0 || st.autoCert != nil {
		c.RootCAs = pool(m.roots, st.autoCert.roots())
	}
	return c
}
