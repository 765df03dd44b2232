package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// IncomingGateway returns the server-side configuration for one connection through mesh gateways, or nil without a certificate and
// a CA. It requires a client certificate regardless of verify_incoming. The caller must also apply VerifyGatewayPeer.
func (s *Store) IncomingGateway() *tls.Config {
	m := &s.current.Load().byProtocol[RPC]
	if m.pair == nil || len(m.roots) == 0 {
		return nil
	}
	return &tls.Config{MinVersion: m.version, CipherSuites: m.suites, Certificates: []tls.Certificate{*m.pair}, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool(m.roots)}
}

// VerifyGatewayPeer returns the datacenter of a server that connects through mesh gateways, and an error for any other peer. If the
// certificate names several datacenters, it returns the first other than the local one.
func (s *Store) VerifyGatewayPeer(state *tls.ConnectionState) (datacenter string, err error) {
	st := s.current.Load()
	if err := st.verifyGateway(state.PeerCertificates, "", x509.ExtKeyUsageClientAuth); err != nil {
		return "", err
	}
	for _, name := range state.PeerCertificates[0].DNSNames {
		if isServerName(name, st.Domain) && (datacenter == "" || datacenter == st.Datacenter) {
			datacenter = strings.Split(strings.ToLower(name), ".")[1]
		}
	}
	return datacenter, nil
}

// OutgoingGateway returns the configuration for one connection to a server through mesh gateways. Its SNI is
// <node>.server.<datacenter>.<domain>, or server.<datacenter>.<domain> if node is empty. It verifies the latter name regardless of
// verify_outgoing and verify_server_hostname.
func (s *Store) OutgoingGateway(datacenter, node string) (*tls.Config, error) {
	if datacenter == "" {
		return nil, errors.New("a connection through mesh gateways needs a datacenter")
	}
	c, err := s.OutgoingGossip(datacenter)
	if err != nil {
		return nil, err
	}
	st := s.current.Load()
	c.ServerName = ServerName(datacenter, st.Domain)
	if node != "" {
		c.ServerName = node + "." + c.ServerName
	}
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return st.verifyGateway(state.PeerCertificates, datacenter, x509.ExtKeyUsageServerAuth)
	}
	return c, nil
}

// verifyGateway is verifyGossip, but refuses a mesh certificate even if ca_file contains its root. The DNS names of such a
// certificate come from config entries, and could include a server name.
func (st *state) verifyGateway(chain []*x509.Certificate, datacenter string, usage x509.ExtKeyUsage) error {
	if err := st.verifyGossip(chain, datacenter, usage); err != nil {
		return err
	}
	for _, uri := range chain[0].URIs {
		if uri.Scheme == "spiffe" && strings.HasSuffix(uri.Host, ".consul") {
			return meshCertificateError{x509.CertificateInvalidError{Cert: chain[0], Reason: x509.IncompatibleUsage}}
		}
	}
	return nil
}

// A meshCertificateError is a failure to verify, like those of package x509.
type meshCertificateError struct{ cause error }

func (meshCertificateError) Error() string     { return "a mesh certificate does not identify a server" }
func (e meshCertificateError) Unwrap() []error { return []error{ErrNotAnyServer, e.cause} }

// MissingGatewayNames returns the names that this server's certificate lacks for WAN federation through mesh gateways. All servers
// verify server.<datacenter>.<domain>, and Consul servers also the same name after the node's.
func (s *Store) MissingGatewayNames(node string) (missing []string) {
	st := s.current.Load()
	server := ServerName(st.Datacenter, st.Domain)
	for _, name := range []string{server, node + "." + server} {
		if pair := st.byProtocol[RPC].pair; pair == nil || pair.Leaf.VerifyHostname(name) != nil {
			missing = append(missing, name)
		}
	}
	return missing
}
