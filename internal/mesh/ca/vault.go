package ca

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/rpc"
)

// vaultCA is the provider whose keys are in two PKI mounts of Vault: one for the root, and one per datacenter for intermediates.
type vaultCA struct {
	service *Service
	config  *providerConfig
}

// call runs an operation with this server's client, and counts its failure.
func (v *vaultCA) call(ctx context.Context, operation func(*vaultClient) error) error {
	client, err := v.service.vaultClient(ctx, v.config.vault)
	if err == nil {
		err = operation(client)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	if v.service.Vault.OnFailure != nil {
		v.service.Vault.OnFailure()
	}
	// Drop the causes: a timeout of Vault must not look like one of the caller's RPC.
	return rpc.Errorf(rpc.Internal, "%v", err)
}

// prepareVault checks a transition to Vault and sets up the intermediate mount. It checks the feature first, so that Vault is
// not changed for a cluster that cannot use it.
func (s *Service) prepareVault(ctx context.Context, next *transition) error {
	f := next.config
	if f.vault == nil {
		return nil
	}
	if err := f.vault.Validate(s.Primary == ""); err != nil {
		return err
	}
	return (&vaultCA{s, f}).call(ctx, func(c *vaultClient) error { return c.PrepareIntermediate(ctx, f.IntermediateTTL, f.LeafTTL) })
}

// key describes a key for Vault to generate. Its name is unique per seed, because TLS libraries look up issuers by name.
func (v *vaultCA) key(role, clusterID, seed string) vault.Key {
	spec, hash := v.config.spec.effective(), sha256.Sum256([]byte(seed))
	name := fmt.Sprintf("%s-%.4x.vault.ca.%.8s.consul", role, hash[:], clusterID)
	return vault.Key{CommonName: name, URI: "spiffe://" + TrustDomain(clusterID), Type: spec.kind, Bits: spec.bits}
}

// selectRoot returns the root for a transition, with its chain. A new default issuer replaces the stored root only if it renews that
// root, if the mount no longer has that root, or if the operator forces the rotation.
func (v *vaultCA) selectRoot(ctx context.Context, c *vaultClient, current *caState, next *transition) (string, error) {
	config := v.config.vault
	if ref := config.RootPKIIssuer; ref != "" {
		if !next.configures {
			return current.root.RootCert, nil
		}
		bundle, err := c.RootIssuer(ctx, ref)
		if err != nil {
			return "", fmt.Errorf("read RootPKIIssuer: %w", err)
		}
		return bundle, nil
	}
	if old := current.config.vault; old != nil && current.root != nil && old.SameRootMount(*config) && !next.force {
		id, err := c.FindRoot(ctx, current.root.RootCert)
		if id != "" {
			return current.root.RootCert, nil
		}
		if err != nil && !errors.Is(err, vault.ErrGone) {
			return "", err
		}
	}
	if next.configures {
		return c.PrepareRoot(ctx, v.key("pri", next.clusterID, rand.Text()), v.config.RootTTL)
	}
	return c.Root(ctx)
}

func (v *vaultCA) root(ctx context.Context, current *caState, next *transition) (*Initialize, error) {
	var bundle string
	err := v.call(ctx, func(c *vaultClient) (err error) {
		bundle, err = v.selectRoot(ctx, c, current, next)
		return err
	})
	if err != nil {
		return nil, err
	}
	cert, err := pki.ParseCertificate(bundle)
	if err != nil {
		return nil, fmt.Errorf("parse the root certificate in Vault: %w", err)
	}
	if now := time.Now(); !cert.IsCA || now.After(cert.NotAfter) || now.Add(clockSkew).Before(cert.NotBefore) {
		return nil, fmt.Errorf("the root in Vault must be a CA certificate that is valid now, but is valid from %s to %s", cert.NotBefore, cert.NotAfter)
	}
	selected, err := describeRoot(cert, "", next.clusterID)
	if err != nil {
		return nil, fmt.Errorf("the root in Vault: %w", err)
	}
	selected.Root.Name, selected.Root.RootCert = "Vault CA Primary Cert", withNewline(bundle)
	return selected, nil
}

func (v *vaultCA) request(ctx context.Context, r *keyRequest) (csr, key string, err error) {
	err = v.call(ctx, func(c *vaultClient) (err error) {
		csr, err = c.IntermediateCSR(ctx, v.key(r.role, r.clusterID, r.attempt), r.attempt)
		return err
	})
	return csr, "", err
}

func (v *vaultCA) install(ctx context.Context, intermediate string) error {
	return v.call(ctx, func(c *vaultClient) error {
		_, err := c.InstallIntermediate(ctx, intermediate)
		return err
	})
}

// hasKey asks Vault whether the intermediate mount can sign with the issuer.
func (v *vaultCA) hasKey(ctx context.Context, issuer *Issuer) (found bool, err error) {
	err = v.call(ctx, func(c *vaultClient) error {
		_, err := c.FindIssuer(ctx, issuer.Intermediate)
		found = err == nil
		if errors.Is(err, vault.ErrGone) {
			return nil
		}
		return err
	})
	return found, err
}

func (v *vaultCA) sign(ctx context.Context, issuer *Issuer, t *x509.Certificate, csr *x509.CertificateRequest) (cert string, err error) {
	// Vault refuses a certificate that would outlive its issuer, by Vault's clock.
	ttl := min(t.NotAfter.Sub(t.NotBefore), time.Until(issuer.Cert.NotAfter)) - clockSkew
	if ttl < time.Second {
		return "", fmt.Errorf("the CA's signing certificate in Vault expires at %s", issuer.Cert.NotAfter.Format(time.RFC3339))
	}
	text, responded := pki.EncodePEM("CERTIFICATE REQUEST", csr.Raw), false
	err = v.call(ctx, func(c *vaultClient) (err error) {
		if t.IsCA {
			names := vault.Key{CommonName: t.Subject.CommonName, URI: t.URIs[0].String(), Root: issuer.root.RootCert}
			cert, err = c.SignIntermediate(ctx, text, names, ttl.Truncate(time.Second), 0)
		} else {
			cert, err = c.signLeaf(ctx, issuer.Intermediate, text, ttl.Truncate(time.Second))
		}
		responded = err == nil || vault.IsBadRequest(err)
		if err != nil {
			return err
		}
		if cert, err = checkIssued(cert, issuer.Cert, t, csr); err != nil {
			return fmt.Errorf("Vault returned a certificate that differs from the request: %w", err)
		}
		return nil
	})
	if err != nil && responded {
		return "", unusableError{err}
	}
	return cert, err
}

func (v *vaultCA) crossSign(ctx context.Context, issuer *Issuer, next *Root) ([]string, error) {
	if v.config.vault.RootPKIPath == "" { // a former secondary datacenter
		return nil, nil
	}
	root, err := pki.ParseCertificate(next.RootCert)
	if err != nil {
		return nil, fmt.Errorf("parse the new root: %w", err)
	}
	text, err := selfIssued(root)
	if err != nil {
		return nil, err
	}
	err = v.call(ctx, func(c *vaultClient) (err error) {
		text, err = c.CrossSign(ctx, issuer.root.RootCert, text)
		return err
	})
	if err != nil {
		return nil, err
	}
	cert, err := pki.ParseCertificate(text)
	if err != nil || !cert.IsCA || !sameKey(cert, root) || cert.CheckSignatureFrom(issuer.Cert) != nil {
		return nil, fmt.Errorf("Vault did not sign it with the active root in %q", v.config.vault.RootPKIPath)
	}
	return []string{pki.EncodeCertificate(cert.Raw)}, nil
}

// selfIssued returns a root in the form that Vault cross-signs: with itself as the issuer. A root that a company's CA has signed
// is copied and signed with a temporary key, whose signature Vault replaces.
func selfIssued(root *x509.Certificate) (string, error) {
	if string(root.RawIssuer) == string(root.RawSubject) {
		return pki.EncodeCertificate(root.Raw), nil
	}
	key, _, err := pki.NewKey()
	if err != nil {
		return "", err
	}
	t := *root
	t.SignatureAlgorithm, t.AuthorityKeyId = x509.UnknownSignatureAlgorithm, nil
	return pki.Sign(&t, &x509.Certificate{RawSubject: root.RawSubject}, root.PublicKey, key)
}
