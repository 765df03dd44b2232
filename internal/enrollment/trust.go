package enrollment

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
)

// Trust is what an agent knows of its cluster's CA. CAHash or Roots is sufficient, and the zero value trusts nothing.
type Trust struct {
	CAHash string   // from a join token
	Roots  []string // PEM, from the last Response
	// Retired ignores the end dates of former CAs, unless one of Roots is still valid. It is only for a host that checks its server,
	// whose join token or roots may predate a rotation. The CA that signed the server's certificate must still be valid.
	Retired bool
}

// CAHash returns the SHA-256 of a CA's public key, which cross-signing does not change.
func CAHash(ca *x509.Certificate) string { return hash(string(ca.RawSubjectPublicKeyInfo)) }

// VerifyServer checks that the certificates from a TLS handshake name a server, and lead to a trusted CA.
func VerifyServer(chain []*x509.Certificate, serverName string, t Trust) error {
	if len(chain) == 0 || serverName == "" {
		return errors.New("the server's certificate or its expected name is missing")
	}
	if err := verify(chain, serverName, t); err != nil {
		return fmt.Errorf("verify the server against the cluster's CA: %w", err)
	}
	return nil
}

// Verify checks that the certificates from a TLS handshake are those of one of the peer's servers.
func (p Peer) Verify(chain []*x509.Certificate, domain string) error {
	datacenter := p.Datacenter
	if datacenter == "" && len(chain) > 0 {
		datacenter, _, _ = strings.Cut(strings.TrimPrefix(chain[0].Subject.CommonName, RoleServer+"."), ".")
	}
	name := ServerName(datacenter, domain)
	joins := p.CAHash != ""
	if joins {
		if err := VerifyServer(chain, name, Trust{CAHash: p.CAHash, Retired: true}); err != nil || len(p.Roots) == 0 {
			return err
		}
	}
	return VerifyServer(chain, name, Trust{Roots: p.Roots, Retired: joins})
}

func verify(chain []*x509.Certificate, name string, t Trust) error {
	opts := x509.VerifyOptions{DNSName: name, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	var roots []*x509.Certificate
	for _, text := range t.Roots {
		root, err := pki.ParseCertificate(text)
		if err != nil {
			return err
		}
		roots, t.Retired = append(roots, root), t.Retired && time.Now().After(root.NotAfter)
	}
	add := func(pool *x509.CertPool, ca *x509.Certificate) {
		if ca = unconstrained(ca); t.Retired && chain[0].CheckSignatureFrom(ca) != nil {
			ca.NotAfter = chain[0].NotAfter
		}
		pool.AddCert(ca)
	}
	for _, root := range roots {
		add(opts.Roots, root)
	}
	for _, ca := range chain[1:] {
		if CAHash(ca) == t.CAHash {
			add(opts.Roots, ca)
		} else {
			add(opts.Intermediates, ca)
		}
	}
	_, err := chain[0].Verify(opts)
	return err
}

// unconstrained returns a copy of a CA without its name constraint. A later CA may have added domains, and only the name of the role matters here.
// It also drops the path length, because an adopted CA with a limit must verify the roots that it cross-signs.
func unconstrained(ca *x509.Certificate) *x509.Certificate {
	c := *ca
	c.PermittedDNSDomains, c.MaxPathLen, c.MaxPathLenZero = nil, -1, false
	return &c
}
