package ca

import (
	"context"
	"crypto/x509"
	"net/url"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o intermediate_gen.go -tests=false -io=false

// Feature is the server feature that records that this datacenter has signed or installed an intermediate.
const Feature = "shared-ca"

// SignIntermediateMethod asks the primary datacenter for a secondary datacenter's signing certificate.
var SignIntermediateMethod = rpc.Method[CSRRequest, *Intermediate]{Name: "ConnectCA.SignIntermediate", Idempotent: true,
	Class: rpc.ClassReplication}

// An Intermediate is a signed intermediate certificate and the primary datacenter's roots at that time.
type Intermediate struct {
	Cert    string // PEM
	Root    Root   // the active root, which signed Cert
	Retired []Root `msg:"Retired,allownil"` // inactive, but still trusted
}

// SignIntermediate serves SignIntermediateMethod. It requires operator:write, and uses only the public key of the CSR.
func (s *Service) SignIntermediate(ctx context.Context, az acl.Authorizer, r *CSRRequest) (*Intermediate, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return nil, err
	}
	if !s.Enabled {
		return nil, ErrDisabled
	}
	if s.Primary != "" {
		return nil, rpc.Errorf(rpc.Invalid, "only the primary datacenter %q signs intermediates: set the same primary_datacenter everywhere", s.Primary)
	}
	csr, err := parseCSR(r.CSR)
	if err != nil {
		return nil, err
	}
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	if err := s.RequireFeature(ctx, Feature); err != nil {
		return nil, err
	}
	if issuer, err := ActiveIssuer(s.Log.DB().ReadUnwatched()); err == nil && issuer.Intermediate != "" && issuer.key != nil {
		if err := s.promote(ctx, issuer); err != nil {
			return nil, err
		}
	}
	return s.signForSecondary(ctx, s.Log.DB().ReadUnwatched(), csr)
}

func (s *Service) signForSecondary(ctx context.Context, tx *state.Tx, csr *x509.CertificateRequest) (*Intermediate, error) {
	current, err := s.signingState(tx)
	if err != nil {
		return nil, err
	}
	issuer := current.issuer
	if current.config.vault != nil {
		if issuer, err = current.root.rootIssuer(); err != nil {
			return nil, err
		}
	}
	signed := &Intermediate{Root: *issuer.root}
	if signed.Cert, err = s.signIntermediate(ctx, current.config, issuer, "sec", csr); err != nil {
		return nil, err
	}
	for r := range RootTable.All(tx) {
		if !r.Active {
			signed.Retired = append(signed.Retired, *r)
		}
	}
	return signed, nil
}

// signIntermediate has a root sign the key of a CSR. role begins the certificate's name.
func (s *Service) signIntermediate(ctx context.Context, f *providerConfig, root *Issuer, role string, csr *x509.CertificateRequest) (string, error) {
	if !root.root.allowsCAs() {
		return "", rpc.Errorf(rpc.Invalid, "the root certificate or its chain has a path length that forbids intermediates: rotate the root")
	}
	clusterID := root.root.ExternalTrustDomain
	t, err := template(csr, &url.URL{Scheme: "spiffe", Host: TrustDomain(clusterID)}, root.Cert, f.IntermediateTTL)
	if err != nil {
		return "", err
	}
	t.Subject, t.DNSNames, t.IPAddresses = caName(role, t.SubjectKeyId, clusterID), nil, nil
	t.IsCA, t.MaxPathLenZero, t.KeyUsage, t.ExtKeyUsage = true, true, caKeyUsage, nil
	return s.provider(f).sign(ctx, root, t, csr)
}

// needsRenewal reports whether the issuer is an intermediate past half of its lifetime that a renewal would extend.
func (i *Issuer) needsRenewal(now time.Time) bool {
	half := i.Cert.NotAfter.Sub(i.Cert.NotBefore) / 2
	extendable := i.root.NotAfter.Sub(i.Cert.NotAfter) > 2*clockSkew // Vault's intermediates end just before the root
	return i.Intermediate != "" && now.After(i.Cert.NotBefore.Add(half)) && extendable
}

// SetIssuer replaces the active root, the signing key and the trust domain together. Earlier roots stay trusted.
type SetIssuer struct {
	Replaces string // SigningKeyID of the active root; empty if there is none
	Root     Root
	Key      string    // PEM; belongs to Root or its last intermediate
	Retired  []Root    `msg:"Retired,allownil"` // further roots to trust
	Settings *Settings // stored unless nil
}

// Apply fails without a change if the signing key is no longer the one that c replaces.
func (c *SetIssuer) Apply(tx *state.Tx) (any, error) {
	old := activeRoot(tx)
	if old == nil && c.Replaces != "" || old != nil && old.SigningKeyID != c.Replaces {
		return nil, errConcurrent
	}
	put := func(r Root, active bool) {
		r.Active, r.CreateIndex, r.ModifyIndex = active, tx.Index(), tx.Index()
		if existing := RootTable.Get(tx, state.Key(r.ID)); existing != nil {
			r.CreateIndex = existing.CreateIndex
		}
		RootTable.Insert(tx, &r)
	}
	if old != nil {
		put(*old, false)
	}
	for _, r := range c.Retired {
		if RootTable.Get(tx, state.Key(r.ID)) == nil {
			put(r, false)
		}
	}
	put(c.Root, true)
	authority := &Authority{ClusterID: c.Root.ExternalTrustDomain, Provider: "consul", PrivateKey: c.Key, CreateIndex: tx.Index(), ModifyIndex: tx.Index()}
	if existing := AuthorityTable.Get(tx, state.Key("authority")); existing != nil {
		authority.CreateIndex = existing.CreateIndex
	}
	AuthorityTable.Insert(tx, authority)
	if c.Settings != nil {
		return (&Reconfigure{Settings: *c.Settings}).Apply(tx)
	}
	return true, nil
}

func (s *Service) setIssuer(ctx context.Context, c *SetIssuer) error {
	if err := s.RequireFeature(ctx, Feature); err != nil {
		return err
	}
	_, err := s.Log.Apply(ctx, c)
	return err
}
