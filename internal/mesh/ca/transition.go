package ca

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/tlsconfig"
)

// A transition is a change of the CA's provider, configuration or signing certificate. All its steps with the providers precede
// one Raft command, so a failure leaves the stored CA as it was.
type transition struct {
	config     *providerConfig
	clusterID  string // only in the primary datacenter
	configures bool   // config is new: it is stored, and Vault may generate a missing root
	force      bool   // rotate without cross-signing
}

// changeProvider applies an operator's configuration if Vault is the old or new provider, or if the CA has never started.
func (s *Service) changeProvider(ctx context.Context, current *caState, f *providerConfig, force bool) error {
	if f.vault != nil && current.config.vault != nil {
		if err := f.setVault(f.vault.KeepCredentials(*current.config.vault)); err != nil {
			return err
		}
	}
	if f.vault == nil && current.config.vault != nil {
		// A request that names the wrong provider must not leave Vault.
		if _, config, err := parseVaultKeys(f.Written); err != nil || config.IntermediatePKIPath != "" {
			return fmt.Errorf("Config has Vault's settings: remove them to rotate to the built-in CA, or set Provider to %q", VaultProvider)
		}
	}
	if (f.key == "") != (f.cert == "") {
		return errors.New("PrivateKey and RootCert must be given together")
	}
	next := &transition{config: f, configures: true, force: force}
	if s.Primary != "" {
		return s.changeSecondary(ctx, current, next)
	}
	if current.root != nil {
		next.clusterID = current.root.ExternalTrustDomain
		return s.rotate(ctx, current, next)
	}
	next.clusterID = s.newClusterID(f)
	if f.vault != nil {
		return s.rotate(ctx, current, next)
	}
	stored, err := (&Bootstrap{clusterID: next.clusterID, config: f}).create(ctx, s.Log, time.Now())
	if err == nil && !stored {
		return errConcurrent
	}
	return err
}

func (s *Service) newClusterID(f *providerConfig) string {
	if id := clusterIDOf(f.cert); id != "" {
		return id
	}
	if s.Bootstrap != nil {
		return s.Bootstrap.clusterID
	}
	return uuid.NewString()
}

// rotate moves the primary datacenter to the root of the next provider, which may be the active one. For Vault it also replaces
// the intermediate if needed.
func (s *Service) rotate(ctx context.Context, current *caState, next *transition) error {
	if err := s.prepareVault(ctx, next); err != nil {
		return err
	}
	selected, err := s.provider(next.config).root(ctx, current, next)
	if err != nil {
		return err
	}
	change := &SetIssuer{Root: selected.Root, Key: selected.Authority.PrivateKey}
	sameRoot := current.root != nil && current.root.ID == change.Root.ID
	if sameRoot && next.config.vault != nil {
		usable, err := s.canKeepIssuer(ctx, current, next.config)
		if err != nil {
			return err
		}
		if usable {
			change.Root.SigningKeyID, change.Root.IntermediateCerts = current.root.SigningKeyID, current.root.IntermediateCerts
			return s.commit(ctx, current, next, change)
		}
	}
	if sameRoot {
		change.Root.IntermediateCerts = current.root.crossSigned()
	} else if change.Root.IntermediateCerts, err = s.linkRoots(ctx, current, next, &change.Root); err != nil {
		return err
	}
	if next.config.vault != nil {
		if err := s.addIntermediate(ctx, current, next, &change.Root); err != nil {
			return err
		}
	}
	return s.commit(ctx, current, next, change)
}

// linkRoots has the active root, if any, cross-sign a new one.
func (s *Service) linkRoots(ctx context.Context, current *caState, next *transition, root *Root) ([]string, error) {
	if current.root == nil {
		return nil, nil
	}
	if current.roots >= maxRoots {
		return nil, fmt.Errorf("too many CA roots: %d, the limit is %d", current.roots, maxRoots)
	}
	if next.force {
		return nil, nil
	}
	depth := 1 // the cross-signed root
	if next.config.vault != nil {
		depth++
	}
	if current.root.renewedBy(root, depth-1) {
		return current.root.crossSigned(), nil
	}
	links, err := s.crossSign(ctx, s.withWorkingLogin(ctx, current, next.config), root, depth)
	if err != nil {
		return nil, fmt.Errorf("the old root cannot cross-sign the new one (ForceWithoutCrossSigning skips this, "+
			"but connections fail until proxies have both roots): %w", err)
	}
	return links, nil
}

// crossSign fails unless the active root allows depth CA certificates below it.
func (s *Service) crossSign(ctx context.Context, current *caState, root *Root, depth int) ([]string, error) {
	bundle, err := tlsconfig.Parse([]byte(current.root.RootCert))
	if err != nil {
		return nil, err
	}
	for i, cert := range bundle {
		if cert.MaxPathLen >= 0 && cert.MaxPathLen < depth+i {
			return nil, fmt.Errorf("the path length of %q is %d, but must be at least %d", cert.Subject, cert.MaxPathLen, depth+i)
		}
	}
	issuer := current.issuer
	if current.config.vault != nil {
		issuer = &Issuer{Cert: bundle[0], root: current.root}
	}
	if issuer == nil {
		return nil, errors.New("its private key is missing")
	}
	return s.provider(current.config).crossSign(ctx, issuer, root)
}

// addIntermediate makes a new intermediate of the primary datacenter the root's signing certificate.
func (s *Service) addIntermediate(ctx context.Context, current *caState, next *transition, root *Root) error {
	p := s.provider(next.config)
	text, _, err := p.request(ctx, current.keyRequest("pri", next.clusterID, root.ID))
	if err != nil {
		return err
	}
	csr, err := parseCSR(text)
	if err != nil {
		return err
	}
	issuer, err := root.rootIssuer()
	if err != nil {
		return err
	}
	signed, err := s.obtainIntermediate(ctx, next.config, csr.RawSubjectPublicKeyInfo, root.ID, func() (*Intermediate, error) {
		cert, err := s.signIntermediate(ctx, next.config, issuer, "pri", csr)
		if err != nil {
			return nil, err
		}
		return &Intermediate{Cert: cert, Root: *root}, nil
	})
	if err != nil {
		return err
	}
	return root.appendIntermediate(signed.Cert, csr.RawSubjectPublicKeyInfo)
}

// canKeepIssuer reports whether the provider with this configuration can go on signing with the current intermediate.
func (s *Service) canKeepIssuer(ctx context.Context, current *caState, f *providerConfig) (bool, error) {
	issuer := current.issuer
	if issuer == nil || issuer.Intermediate == "" || issuer.needsRenewal(time.Now()) || f.spec.excludes(issuer.Cert.PublicKey) {
		return false, nil
	}
	if f.vault == nil || current.config.vault == nil {
		return f.vault == nil && current.config.vault == nil, nil
	}
	return (&vaultCA{s, f}).canKeep(ctx, current.root, issuer)
}

// changeSecondary applies an operator's configuration in a secondary datacenter.
func (s *Service) changeSecondary(ctx context.Context, current *caState, next *transition) error {
	if next.config.key != "" {
		return fmt.Errorf("PrivateKey and RootCert must be set in the primary datacenter %q", s.Primary)
	}
	if err := s.prepareVault(ctx, next); err != nil {
		return err
	}
	usable, err := s.canKeepIssuer(ctx, current, next.config)
	if err != nil {
		return err
	}
	if usable {
		return s.commit(ctx, current, next, &SetIssuer{Root: *current.root})
	}
	roots, _, err := s.PrimaryCA.Roots(ctx, 0)
	if err != nil {
		return fmt.Errorf("read the CA roots of the primary datacenter: %w", err)
	}
	return s.follow(ctx, current, next, s.PrimaryCA, roots)
}

// follow gives a secondary datacenter a new key, with an intermediate from the primary datacenter, whose roots are given.
func (s *Service) follow(ctx context.Context, current *caState, next *transition, primary PrimaryClient, roots *Roots) error {
	if roots.ActiveRootID == "" {
		return errors.New("the CA of the primary datacenter is not initialized yet")
	}
	if err := s.prepareVault(ctx, next); err != nil {
		return err
	}
	p := s.provider(next.config)
	text, key, err := p.request(ctx, current.keyRequest("sec", strings.TrimSuffix(roots.TrustDomain, ".consul"), roots.ActiveRootID))
	if err != nil {
		return err
	}
	csr, err := parseCSR(text)
	if err != nil {
		return err
	}
	signed, err := s.obtainIntermediate(ctx, next.config, csr.RawSubjectPublicKeyInfo, roots.ActiveRootID, func() (*Intermediate, error) {
		signed, err := primary.SignIntermediate(ctx, &CSRRequest{CSR: text})
		if err != nil {
			return nil, fmt.Errorf("request an intermediate certificate with the replication token: %w", err)
		}
		return signed, nil
	})
	if err != nil {
		return err
	}
	change, err := signed.replacing(current, csr.RawSubjectPublicKeyInfo)
	if err != nil {
		return fmt.Errorf("install the intermediate certificate: %w", err)
	}
	if signed.Root.ID == roots.ActiveRootID { // a reused response may list roots that have since been removed
		change.Retired = slices.DeleteFunc(slices.Clone(change.Retired), func(retired Root) bool {
			return !slices.ContainsFunc(roots.Roots, func(r *Root) bool { return r.ID == retired.ID })
		})
	}
	change.Key = key
	return s.commit(ctx, current, next, change)
}

// replacing verifies the intermediate for a public key, and returns the command that puts it in the place of the current issuer.
func (in *Intermediate) replacing(current *caState, publicKey []byte) (*SetIssuer, error) {
	change := &SetIssuer{Root: in.Root, Retired: in.Retired}
	if current.root != nil && current.root.ID == in.Root.ID {
		change.Root.IntermediateCerts = current.root.IntermediateCerts
	} else if current.issuer != nil {
		links, err := current.issuer.crossSign(&in.Root)
		if err != nil {
			return nil, err
		}
		change.Root.IntermediateCerts = slices.Concat(in.Root.IntermediateCerts, links)
	}
	change.Root.IntermediateCerts = change.Root.crossSigned()
	return change, change.Root.appendIntermediate(in.Cert, publicKey)
}

// crossSigned returns the valid cross-signed copies of the root. Leaves carry the intermediate that signed them, so replaced
// intermediates need not be listed.
func (r *Root) crossSigned() []string {
	root, err := pki.ParseCertificate(r.RootCert)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.IntermediateCerts), func(text string) bool {
		cert, err := pki.ParseCertificate(text)
		return err != nil || time.Now().After(cert.NotAfter) || !sameKey(cert, root)
	})
}

// appendIntermediate checks that the root has signed a CA certificate for a public key, and makes it the signing certificate.
func (r *Root) appendIntermediate(text string, publicKey []byte) error {
	root, err := pki.ParseCertificate(r.RootCert)
	if err != nil {
		return err
	}
	cert, err := pki.ParseCertificate(text)
	if err != nil {
		return err
	}
	if !cert.IsCA || !slices.Equal(cert.RawSubjectPublicKeyInfo, publicKey) {
		return errors.New("the intermediate is not a CA certificate for the requested key")
	}
	r.IntermediateCerts, r.SigningKeyID = append(r.IntermediateCerts, withNewline(text)), colonHex(cert.SubjectKeyId)
	return cert.CheckSignatureFrom(root)
}
