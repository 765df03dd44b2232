package tlsconfig

import "lictor/internal/foundation/pki"

// ServerTrust returns what a client agent needs to verify servers: the PEM certificates from ca_file or ca_path, and the
// verify_server_hostname setting.
func (s *Store) ServerTrust() (roots []string, verifyHostname bool) {
	m := &s.current.Load().byProtocol[RPC]
	for _, root := range m.roots {
		roots = append(roots, pki.EncodeCertificate(root.Raw))
	}
	return roots, m.VerifyName
}
