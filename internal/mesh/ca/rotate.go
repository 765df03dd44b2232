package ca

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"lictor/internal/foundation/pki"
)

// nextRoot returns the root and key that a configuration rotates to, or nil if the active root stays.
func (s *Service) nextRoot(f *providerConfig, crossSign bool) (*Initialize, error) {
	supplied := f.key != "" || f.cert != ""
	tx := s.Log.DB().ReadUnwatched()
	// The API never returns a supplied key, so writing back an unchanged key type must not replace that root.
	if !supplied && f.spec == settings(tx).keySpec() {
		return nil, nil
	}
	issuer, err := ActiveIssuer(tx)
	if err != nil {
		return nil, err
	}
	follows := s.Primary != "" && issuer.Intermediate != ""
	switch {
	case !supplied && (follows || !f.spec.excludes(issuer.Cert.PublicKey)):
		return nil, nil
	case follows:
		return nil, fmt.Errorf("PrivateKey and RootCert must be set in the primary datacenter %q", s.Primary)
	case supplied && (f.key == "" || f.cert == ""):
		return nil, errors.New("PrivateKey and RootCert must be given together")
	}
	next, err := f.root(issuer.root.ExternalTrustDomain, time.Now())
	if err != nil {
		return nil, err
	}
	if next.Root.ID == issuer.root.ID && issuer.Intermediate == "" {
		if next.Root.RootCert == issuer.root.RootCert {
			return nil, nil
		}
		next.Root.IntermediateCerts = issuer.root.IntermediateCerts // only the chain above the root changes
		return next, nil
	}
	if n := len(slices.Collect(RootTable.All(tx))); n >= maxRoots {
		return nil, fmt.Errorf("too many CA roots: %d, the limit is %d", n, maxRoots)
	}
	if issuer.root.renewedBy(&next.Root, 0) {
		next.Root.IntermediateCerts = issuer.root.crossSigned()
	} else if crossSign {
		next.Root.IntermediateCerts, err = issuer.crossSign(&next.Root)
	}
	return next, err
}

// renewedBy reports whether peers that trust only r accept the certificates that next issues through depth intermediates, so that
// no cross-signature is needed. OpenSSL finds an issuer by its subject and key ID.
func (r *Root) renewedBy(next *Root, depth int) bool {
	chain, _ := pki.ParseChain(r.RootCert)
	cert, err := pki.ParseCertificate(next.RootCert)
	if err != nil || len(chain) == 0 || spareDepth(chain) < depth {
		return false
	}
	return sameKey(chain[0], cert) && slices.Equal(chain[0].RawSubject, cert.RawSubject) && slices.Equal(chain[0].SubjectKeyId, cert.SubjectKeyId)
}

// crossSign returns the certificate that links a new root to the issuer's, for peers that trust only the latter. It returns none
// for an intermediate, whose path length forbids it.
func (i *Issuer) crossSign(next *Root) ([]string, error) {
	if i.Intermediate != "" {
		return nil, nil
	}
	if !i.root.allowsCAs() {
		return nil, errors.New("a path length constraint forbids the active root to cross-sign another: set ForceWithoutCrossSigning")
	}
	t, err := pki.ParseCertificate(next.RootCert)
	if err != nil {
		return nil, fmt.Errorf("parse the new root: %w", err)
	}
	t.AuthorityKeyId = i.Cert.SubjectKeyId
	if t.NotAfter.After(i.Cert.NotAfter) {
		t.NotAfter = i.Cert.NotAfter
	}
	t.SignatureAlgorithm = x509.UnknownSignatureAlgorithm // chosen by the issuer's key
	if t.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return nil, fmt.Errorf("generate serial number: %w", err)
	}
	cert, err := i.sign(t, t.PublicKey)
	if err != nil {
		return nil, fmt.Errorf("cross-sign the new root: %w", err)
	}
	return []string{cert}, nil
}

// promote gives a former secondary datacenter its own root in the same trust domain, since nobody can renew its intermediate.
func (s *Service) promote(ctx context.Context, old *Issuer) error {
	current := settings(s.Log.DB().ReadUnwatched())
	next, err := (&providerConfig{Settings: *current, spec: current.keySpec()}).root(old.root.ExternalTrustDomain, time.Now())
	if err != nil {
		return err
	}
	if err := s.checkChange(ctx, &caState{}, &transition{config: &providerConfig{Settings: *current}}, &next.Root, next.Authority.PrivateKey); err != nil {
		return err
	}
	return s.setIssuer(ctx, &SetIssuer{Replaces: old.root.SigningKeyID, Root: next.Root, Key: next.Authority.PrivateKey})
}
