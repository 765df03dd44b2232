package ca

import (
	"context"
	"crypto/x509"
	"net/url"
	"time"

	"lictor/internal/foundation/pki"
)

// builtinCA is the provider whose keys are stored in Raft.
type builtinCA struct{ config *providerConfig }

func (b builtinCA) root(_ context.Context, _ *caState, next *transition) (*Initialize, error) {
	return b.config.root(next.clusterID, time.Now())
}

func (b builtinCA) request(_ context.Context, r *keyRequest) (string, string, error) {
	key, keyPEM, err := b.config.spec.generate()
	if err != nil {
		return "", "", err
	}
	keyID, err := pki.KeyID(key.Public())
	if err != nil {
		return "", "", err
	}
	// A Consul primary copies the subject, which a CA certificate must have.
	t := &x509.CertificateRequest{Subject: caName(r.role, keyID, r.clusterID), URIs: []*url.URL{{Scheme: "spiffe", Host: TrustDomain(r.clusterID)}}}
	csr, err := pki.SignRequest(t, key)
	return csr, keyPEM, err
}

func (builtinCA) install(context.Context, string) error { return nil }

func (builtinCA) sign(_ context.Context, issuer *Issuer, t *x509.Certificate, csr *x509.CertificateRequest) (string, error) {
	return issuer.sign(t, csr.PublicKey)
}

func (builtinCA) crossSign(_ context.Context, issuer *Issuer, next *Root) ([]string, error) {
	return issuer.crossSign(next)
}
