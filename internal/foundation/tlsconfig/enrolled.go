package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// Enrolled holds the certificate and roots from enrollment. The certificate stands in for cert_file where that is unset. The roots
// stand in for ca_file, or for RPC add to it, so unlike those of an AutoCert they can identify a server.
type Enrolled struct {
	Pair    *tls.Certificate
	RPCPair *tls.Certificate // Pair with the cross-signed roots by which an agent that missed a CA rotation verifies it
	Roots   []*x509.Certificate
}

// SetEnrolled installs the credentials from enrollment. They survive Load, which must have been called before.
func (s *Store) SetEnrolled(e Enrolled) {
	s.update(func(next *state) {
		next.enrolled = e
		next.merge()
	})
}

// merge derives byProtocol from the files and the enrolled credentials.
func (st *state) merge() {
	for p, m := range st.fromFiles {
		if m.pair == nil && Protocol(p) == RPC {
			m.pair = st.enrolled.RPCPair
		} else if m.pair == nil {
			m.pair = st.enrolled.Pair
		}
		if m.roots == nil || Protocol(p) == RPC {
			m.roots = slices.Concat(m.roots, st.enrolled.Roots)
		}
		st.byProtocol[p] = m
	}
}
