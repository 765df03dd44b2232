package ca

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
)

// maxChain limits the certificates in a supplied RootCert, which every proxy receives.
const maxChain = 8

// suppliedRoot validates an operator's CA certificate and key. The certificate may be self-signed, or signed by another CA and
// followed by any part of its chain.
func suppliedRoot(certPEM, keyPEM, clusterID string, now time.Time) (*Initialize, error) {
	pair, err := tls.X509KeyPair([]byte(certPEM), []byte(keyPEM))
	if err != nil {
		return nil, fmt.Errorf("PrivateKey and RootCert: %w (the key's certificate must come first)", err)
	}
	chain, err := pki.ParseChain(certPEM)
	if err == nil {
		err = checkChain(chain, now)
	}
	if err != nil {
		return nil, fmt.Errorf("RootCert: %w", err)
	}
	for _, id := range chain[0].URIs {
		if want := "spiffe://" + TrustDomain(clusterID); id.Scheme == "spiffe" && id.String() != want {
			return nil, fmt.Errorf("RootCert has the URI SAN %s, but must have %s or no SPIFFE ID", id, want)
		}
	}
	supplied, err := describeRoot(chain[0], keyPEM, clusterID)
	if err != nil {
		return nil, err
	}
	if err := checkSignsLeaves(chain, pair.PrivateKey, clusterID); err != nil {
		return nil, fmt.Errorf("RootCert cannot sign valid service certificates: %w", err)
	}
	for _, cert := range chain[1:] {
		supplied.Root.RootCert += pki.EncodeCertificate(cert.Raw)
	}
	supplied.Root.NotAfter = supplied.Root.Expiry()
	return supplied, nil
}

// checkChain requires valid CA certificates, each signed by the next.
func checkChain(chain []*x509.Certificate, now time.Time) error {
	if len(chain) > maxChain {
		return fmt.Errorf("%d certificates, the limit is %d", len(chain), maxChain)
	}
	for i, cert := range chain {
		switch {
		case !cert.IsCA:
			return fmt.Errorf("%q is not a CA certificate", cert.Subject)
		case cert.KeyUsage != 0 && cert.KeyUsage&x509.KeyUsageCertSign == 0:
			return fmt.Errorf("the key usage of %q does not include certificate signing", cert.Subject)
		case now.After(cert.NotAfter) || now.Add(clockSkew).Before(cert.NotBefore):
			return fmt.Errorf("%q must be valid now, but is valid from %s to %s", cert.Subject, cert.NotBefore, cert.NotAfter)
		case i > 0 && !issues(cert, chain[i-1]):
			return fmt.Errorf("%q did not sign %q: each certificate must be followed by its issuer", cert.Subject, chain[i-1].Subject)
		}
	}
	if spareDepth(chain) < 0 {
		return errors.New("a path length constraint in the chain forbids this CA")
	}
	return nil
}

// checkSignsLeaves verifies a trial certificate, which finds name constraints and extended key usages that exclude the mesh.
func checkSignsLeaves(chain []*x509.Certificate, key crypto.PrivateKey, clusterID string) error {
	t, err := template(&x509.CertificateRequest{PublicKey: chain[0].PublicKey}, ServiceID(TrustDomain(clusterID), "dc1", "web"), chain[0], minLeafTTL)
	if err != nil {
		return err
	}
	signed, err := pki.Sign(t, chain[0], chain[0].PublicKey, key)
	if err != nil {
		return err
	}
	leaf, err := pki.ParseCertificate(signed)
	if err != nil {
		return err
	}
	return verifyAsPeer([]*x509.Certificate{leaf}, chain)
}

func issues(issuer, cert *x509.Certificate) bool {
	return bytes.Equal(cert.RawIssuer, issuer.RawSubject) && cert.CheckSignatureFrom(issuer) == nil
}

func issuesAny(issuer *x509.Certificate, certs []*x509.Certificate) bool {
	return slices.ContainsFunc(certs, func(cert *x509.Certificate) bool { return issues(issuer, cert) })
}

// spareDepth returns how many levels of CAs the path length constraints of a chain allow below its first certificate.
func spareDepth(chain []*x509.Certificate) int {
	depth := math.MaxInt
	for below, cert := range chain {
		if cert.MaxPathLen > 0 || cert.MaxPathLenZero {
			depth = min(depth, cert.MaxPathLen-below)
		}
	}
	return depth
}

// allowsCAs reports whether the root may sign an intermediate, or cross-sign another root.
func (r *Root) allowsCAs() bool {
	chain, _ := pki.ParseChain(r.RootCert)
	return spareDepth(chain) > 0
}

// Expiry returns the earliest expiry of the root and the chain above it.
func (r *Root) Expiry() time.Time {
	earliest := r.NotAfter
	chain, _ := pki.ParseChain(r.RootCert)
	for _, cert := range chain {
		if cert.NotAfter.Before(earliest) {
			earliest = cert.NotAfter
		}
	}
	return earliest
}

// hasActive reports whether root is the active root, with the same chain above it.
func (r *Roots) hasActive(root *Root) bool {
	otherChain := func(listed *Root) bool {
		return listed.ID == root.ID && strings.TrimSpace(listed.RootCert) != strings.TrimSpace(root.RootCert)
	}
	return r.ActiveRootID == root.ID && !slices.ContainsFunc(r.Roots, otherChain)
}
