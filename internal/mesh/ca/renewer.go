package ca

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"time"

	"lictor/internal/ratelimit"
	"lictor/internal/retry"
	"lictor/internal/rpc"
)

const (
	bootstrapGrace  = 10 * time.Second // how long a new secondary waits for the primary before it creates its own root
	minRetry        = 200 * time.Millisecond
	maxRetry        = 30 * time.Second
	primaryTimeout  = 2 * time.Minute  // limits one blocking query and the signing request after it
	warnInterval    = 10 * time.Minute // between identical warnings
	promoteInterval = 30 * time.Minute // a sixth of the shortest IntermediateCertTTL
)

// A PrimaryClient reaches the CA of the primary datacenter.
type PrimaryClient interface {
	// Roots is a blocking query that returns within a minute.
	Roots(ctx context.Context, minIndex uint64) (*Roots, uint64, error)
	SignIntermediate(ctx context.Context, r *CSRRequest) (*Intermediate, error)
}

// A Renewer is the leader task that obtains and renews a datacenter's intermediate certificate. All fields are required.
type Renewer struct {
	CA        *Service
	Bootstrap *Bootstrap
	Primary   PrimaryClient
	Supported func(feature string) error // fails if a server of this datacenter lacks the feature
	Logger    *slog.Logger
}

// Run blocks until ctx ends.
func (r *Renewer) Run(ctx context.Context) {
	if r.CA.Primary == "" {
		r.runPrimary(ctx)
		return
	}
	r.initialize(ctx)
	var index uint64
	warnings := ratelimit.NewThrottle(warnInterval)
	backoff := retry.Backoff{Min: minRetry, Max: maxRetry}
	for backoff.Sleep(ctx) == nil {
		var err error
		if index, err = r.sync(ctx, index); err == nil || ctx.Err() != nil {
			backoff.Reset()
			warnings.Reset()
			continue
		}
		if warnings.Allow(err.Error()) {
			r.Logger.Warn("failed to sync the CA with the primary datacenter; signing continues with the current certificate",
				"primary", r.CA.Primary, "error", err)
		}
		r.ensureRoot(ctx)
		index = 0
	}
}

// runPrimary replaces an intermediate that is left from the time as a secondary datacenter before it expires.
func (r *Renewer) runPrimary(ctx context.Context) {
	for ctx.Err() == nil {
		if issuer := r.issuer(); issuer != nil && issuer.needsRenewal(time.Now()) {
			if err := r.CA.promote(ctx, issuer); err != nil && ctx.Err() == nil {
				r.Logger.Error("failed to replace the intermediate CA certificate with a new root", "error", err)
			}
		}
		retry.Wait(ctx, nil, promoteInterval)
	}
}

// issuer returns nil if the datacenter cannot sign.
func (r *Renewer) issuer() *Issuer {
	issuer, _ := ActiveIssuer(r.CA.Log.DB().Read().Unwatched())
	return issuer
}

// initialize creates the CA of a new datacenter. If the primary refuses or stays unreachable, it falls back to a local root so
// that agents and services get certificates. That root is cross-signed later, like one of an existing datacenter.
func (r *Renewer) initialize(ctx context.Context) {
	grace, cancel := context.WithTimeout(ctx, bootstrapGrace)
	defer cancel()
	for r.issuer() == nil {
		_, err := r.sync(grace, 0)
		if err == nil {
			return
		}
		code := rpc.CodeOf(err)
		if code == rpc.NotImplemented || code == rpc.PermissionDenied || retry.Sleep(grace, minRetry) != nil {
			r.ensureRoot(ctx)
			return
		}
	}
}

func (r *Renewer) ensureRoot(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	if err := r.Bootstrap.Ensure(ctx, r.CA.Log, time.Now()); err != nil {
		r.Logger.Error("failed to initialize the CA root", "error", err)
	}
}

// sync waits for the primary's roots, gets a new intermediate if one is needed, and returns the roots' index.
func (r *Renewer) sync(ctx context.Context, minIndex uint64) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, primaryTimeout)
	defer cancel()
	roots, index, err := r.Primary.Roots(ctx, minIndex)
	if err != nil {
		return 0, fmt.Errorf("read CA roots: %w", err)
	}
	old, spec := r.issuer(), settings(r.CA.Log.DB().Read().Unwatched()).keySpec()
	if old == nil {
		spec = r.Bootstrap.config.spec
	} else if old.Intermediate != "" && old.root.ID == roots.ActiveRootID && !old.needsRenewal(time.Now()) && !spec.excludes(old.Cert.PublicKey) {
		return index, nil
	}
	if err := r.Supported(Feature); err != nil {
		return 0, err
	}
	return index, r.renew(ctx, old, spec, roots.TrustDomain)
}

// renew replaces old, which may be nil, with an intermediate for a new key.
func (r *Renewer) renew(ctx context.Context, old *Issuer, spec keySpec, domain string) error {
	key, keyPEM, err := spec.generate()
	if err != nil {
		return err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{{Scheme: "spiffe", Host: domain}}}, key)
	if err != nil {
		return fmt.Errorf("create CSR: %w", err)
	}
	signed, err := r.Primary.SignIntermediate(ctx, &CSRRequest{CSR: encodePEM("CERTIFICATE REQUEST", csr)})
	if err != nil {
		return fmt.Errorf("request an intermediate certificate with the replication token: %w", err)
	}
	change, err := signed.replacing(old, keyPEM)
	if err != nil {
		return fmt.Errorf("install the intermediate certificate: %w", err)
	}
	if old == nil && r.Bootstrap.config.Written != "" {
		change.Settings = &r.Bootstrap.config.Settings
	}
	if err := r.CA.setIssuer(ctx, change); err != nil {
		return err
	}
	r.Logger.Info("installed an intermediate CA certificate from the primary datacenter",
		"root", change.Root.ID, "trust_domain", TrustDomain(change.Root.ExternalTrustDomain))
	return nil
}

// replacing verifies the intermediate and returns the command that puts it in the place of old, which may be nil.
func (in *Intermediate) replacing(old *Issuer, key string) (*SetIssuer, error) {
	change := &SetIssuer{Root: in.Root, Key: key, Retired: in.Retired}
	links := in.Root.IntermediateCerts
	if old != nil {
		change.Replaces = old.root.SigningKeyID
		if old.root.ID == in.Root.ID {
			links = old.root.IntermediateCerts
		} else {
			crossSigned, err := old.crossSign(&in.Root)
			if err != nil {
				return nil, err
			}
			links = slices.Concat(links, crossSigned)
		}
	}
	root, err := parseCert(in.Root.RootCert)
	if err != nil {
		return nil, err
	}
	// Keep only valid cross-signed copies of the root. Leaves carry the intermediate that signed them.
	links = slices.DeleteFunc(slices.Clone(links), func(text string) bool {
		cert, err := parseCert(text)
		return err != nil || time.Now().After(cert.NotAfter) || !slices.Equal(cert.RawSubjectPublicKeyInfo, root.RawSubjectPublicKeyInfo)
	})
	change.Root.IntermediateCerts = append(links, in.Cert)
	next, err := change.Root.Issuer(key)
	if err != nil {
		return nil, err
	}
	change.Root.SigningKeyID = colonHex(next.Cert.SubjectKeyId)
	return change, next.Cert.CheckSignatureFrom(root)
}
