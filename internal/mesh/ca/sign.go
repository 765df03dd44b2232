package ca

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//msgp:ignore Signer issued
//go:generate go tool msgp -o sign_gen.go -tests=false -io=false

// SignMethod signs a client agent's certificate for auto_encrypt. The caller needs no certificate yet.
var SignMethod = rpc.Method[SignRequest, *Signed]{Name: "AutoEncrypt.Sign", AnyServer: true, Idempotent: true, Unauthenticated: true,
	Barrier: rpc.WriteBarrier, Class: rpc.ClassAgent}

// A SignRequest is the request for a client agent's certificate.
type SignRequest struct {
	Node string
	// CSR is in PEM. Its only URI is the agent's SPIFFE ID: see AgentID. Its DNS and IP SANs are copied to the certificate.
	CSR string
}

// Signed is a client agent's certificate and the roots to trust.
type Signed struct {
	Cert        string    // PEM
	ValidBefore time.Time // when it expires
	Roots       []string  `msg:"Roots,allownil"` // PEM; all CA roots
}

const (
	leafTTL   = 72 * time.Hour // default leaf lifetime, as in Consul
	clockSkew = time.Minute    // subtracted from NotBefore to tolerate clock skew
	maxCSR    = 16 << 10
	maxNames  = 64
	minRSA    = 2048
)

// AgentID returns the SPIFFE ID of a client agent. An agent that does not know the trust domain yet may use any.
func AgentID(domain, datacenter, node string) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: domain, Path: agentPath + datacenter + "/id/" + node}
}

const agentPath = "/agent/client/dc/"

// PlaceholderDomain is the trust domain in the CSR of an agent that does not know the real one yet.
const PlaceholderDomain = "dummy.trustdomain"

// isPlaceholder reports whether a trust domain is the placeholder of Lictor and Consul 1.7.3, or that of Consul 1.21.
func isPlaceholder(domain string) bool { return domain == PlaceholderDomain || domain == "unknown" }

// IsAgent reports whether a certificate's only URI is a client agent's SPIFFE ID in this trust domain.
func IsAgent(c *x509.Certificate, domain string) bool {
	if len(c.URIs) != 1 || domain == "" {
		return false
	}
	id := c.URIs[0]
	if isPlaceholder(id.Host) { // Vault and Consul 1.7.3 copy it from the CSR into the certificate
		domain = id.Host
	}
	rest, ok := strings.CutPrefix(id.Path, agentPath)
	datacenter, node, named := strings.Cut(rest, "/id/")
	return ok && named && datacenter != "" && node != "" && id.String() == AgentID(domain, datacenter, node).String()
}

// NewRequest generates a client agent's private key and CSR, both in PEM.
// An agent that does not know the trust domain passes PlaceholderDomain.
func NewRequest(domain, datacenter, node string, names []string, addresses []net.IP) (csr, key []byte, err error) {
	return newRequest(&x509.CertificateRequest{URIs: []*url.URL{AgentID(domain, datacenter, node)}, DNSNames: names, IPAddresses: addresses})
}

func newRequest(t *x509.CertificateRequest) (csr, key []byte, err error) {
	keyPEM, csrPEM, err := pki.NewRequest(t)
	return []byte(csrPEM), []byte(keyPEM), err
}

// A Signer signs certificates for client agents and services.
type Signer struct {
	*Service
	Datacenter string
	Allowed    bool     // as configured by auto_encrypt.allow_tls
	Domains    []string // the cluster's DNS domains, in which server names are reserved
	OnFailure  func()   // unless nil, called when the CA fails to sign a valid request
	limiter    signLimiter
}

// NewSigner returns a rate-limited Signer.
func NewSigner(s *Service, allowed bool, datacenter string, domains ...string) *Signer {
	return &Signer{Service: s, Datacenter: datacenter, Allowed: allowed, Domains: domains}
}

// Errors for refused signing requests.
var (
	errSignRate   = rpc.Errorf(rpc.Limited, "certificate signing rate limit exceeded: try again later")
	errNotAllowed = rpc.Errorf(rpc.NotImplemented, "this server does not issue client certificates: auto_encrypt.allow_tls is not set")
)

// Sign serves SignMethod. It requires node:write.
func (s *Signer) Sign(ctx context.Context, az acl.Authorizer, r *SignRequest) (*Signed, error) {
	if err := acl.Require(az, acl.Node, r.Node, acl.Write); err != nil {
		return nil, err
	}
	if !s.Allowed {
		return nil, errNotAllowed
	}
	release, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return s.SignFor(ctx, r)
}

// SignFor is Sign without the ACL check, allow_tls and rate limit, for callers that have authenticated the node themselves.
func (s *Signer) SignFor(ctx context.Context, r *SignRequest) (*Signed, error) {
	if !s.Enabled {
		return nil, ErrDisabled
	}
	csr, err := s.parseAgentCSR(r)
	if err != nil {
		return nil, err
	}
	signed, err := s.issue(ctx, csr, func(domain string) *url.URL { return AgentID(domain, s.Datacenter, r.Node) })
	if err != nil {
		return nil, err
	}
	return &Signed{Cert: signed.chain, ValidBefore: signed.NotAfter, Roots: signed.roots}, nil
}

// parseCSR parses a CSR and checks the rules for all certificates: its size, its signature, a single URI and the key strength.
func parseCSR(text string) (*x509.CertificateRequest, error) {
	block, _ := pem.Decode([]byte(text))
	if len(text) > maxCSR || block == nil || block.Type != "CERTIFICATE REQUEST" {
		return nil, rpc.Errorf(rpc.Invalid, "CSR must be a certificate request in PEM of at most %d bytes", maxCSR)
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "CSR: %s", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "CSR: %s", err)
	}
	if len(csr.URIs) != 1 {
		return nil, rpc.Errorf(rpc.Invalid, "CSR must have exactly one URI, but has %d", len(csr.URIs))
	}
	return csr, checkKeyStrength(csr.PublicKey)
}

// parseAgentCSR parses and validates the CSR of a client agent.
func (s *Signer) parseAgentCSR(r *SignRequest) (*x509.CertificateRequest, error) {
	csr, err := parseCSR(r.CSR)
	if err != nil {
		return nil, err
	}
	if id, want := csr.URIs[0], AgentID("", s.Datacenter, r.Node); id.Scheme != want.Scheme || id.Path != want.Path || id.RawQuery != "" || id.Fragment != "" || id.User != nil {
		return nil, rpc.Errorf(rpc.Invalid, "CSR must be for the URI of node %q in datacenter %q, but is for %q", r.Node, s.Datacenter, id)
	}
	if len(csr.EmailAddresses) > 0 || len(csr.DNSNames)+len(csr.IPAddresses) > maxNames {
		return nil, rpc.Errorf(rpc.Invalid, "CSR may have at most %d DNS and IP SANs, and no email SANs", maxNames)
	}
	for _, name := range csr.DNSNames {
		if !s.allowsDNSName(name) {
			return nil, rpc.Errorf(rpc.Invalid, "CSR: a client certificate cannot include the name %q", name)
		}
	}
	return csr, nil
}

// allowsDNSName reports whether a client certificate may include a DNS name. Wildcards and server names are forbidden.
func (s *Signer) allowsDNSName(name string) bool {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	labels := strings.Split(name, ".")
	if name == "" || strings.ContainsAny(name, "*/ \x00") || slices.Contains(labels, "") {
		return false
	}
	for _, d := range s.Domains {
		d = strings.ToLower(strings.Trim(d, "."))
		if inside, ok := strings.CutSuffix(name, "."+d); d != "" && (name == d || ok && slices.Contains(strings.Split(inside, "."), "server")) {
			return false
		}
	}
	return true
}

// checkKeyStrength rejects weak keys and unknown key types.
func checkKeyStrength(key crypto.PublicKey) error {
	switch k := key.(type) {
	case *ecdsa.PublicKey:
		if k.Curve != elliptic.P224() {
			return nil
		}
	case ed25519.PublicKey:
		return nil
	case *rsa.PublicKey:
		if k.N.BitLen() >= minRSA {
			return nil
		}
	}
	return rpc.Errorf(rpc.Invalid, "CSR: the key must be ECDSA of 256 bits or more, Ed25519, or RSA of %d bits or more", minRSA)
}

// issued is a signed certificate.
type issued struct {
	*x509.Certificate
	chain string   // PEM; the certificate, followed by intermediates and cross-signed roots
	root  string   // ID of the root that it chains to
	roots []string // PEM; all CA roots
}

func activeRoot(tx *state.Tx) *Root {
	for r := range RootTable.All(tx) {
		if r.Active {
			return r
		}
	}
	return nil
}

// issue signs a validated CSR. id builds the certificate's SPIFFE ID from the current trust domain.
func (s *Signer) issue(ctx context.Context, csr *x509.CertificateRequest, id func(domain string) *url.URL) (_ *issued, err error) {
	defer func() {
		if err != nil && s.OnFailure != nil && rpc.CodeOf(err) != rpc.Invalid && !errors.Is(ctx.Err(), context.Canceled) {
			s.OnFailure()
		}
	}()
	tx := s.Log.DB().ReadUnwatched()
	current, err := s.signingState(tx)
	if err != nil {
		return nil, err
	}
	return s.issueWith(ctx, tx, current, csr, id)
}

// issueWith is issue for a given state of the CA, which need not be the one in tx.
func (s *Signer) issueWith(ctx context.Context, tx *state.Tx, current *caState, csr *x509.CertificateRequest,
	id func(domain string) *url.URL) (*issued, error) {
	t, err := template(csr, id(TrustDomain(current.root.ExternalTrustDomain)), current.issuer.Cert, current.config.LeafTTL)
	if err != nil {
		return nil, err
	}
	if current.config.vault != nil {
		if err := s.adoptNames(tx, t, csr, id); err != nil {
			return nil, err
		}
	}
	leaf, err := s.provider(current.config).sign(ctx, current.issuer, t, csr)
	if err != nil {
		return nil, err
	}
	signed := &issued{chain: leaf + current.issuer.chain(), root: current.root.ID}
	if signed.Certificate, err = pki.ParseCertificate(leaf); err != nil {
		return nil, fmt.Errorf("parse the signed certificate: %w", err)
	}
	for r := range RootTable.All(tx) {
		signed.roots = append(signed.roots, r.RootCert)
	}
	return signed, nil
}

// template builds the certificate to sign, copying only the key and the DNS and IP SANs from the CSR. Serial numbers are random, so
// that servers need not coordinate them.
func template(csr *x509.CertificateRequest, id *url.URL, parent *x509.Certificate, ttl time.Duration) (*x509.Certificate, error) {
	keyID, err := pki.KeyID(csr.PublicKey)
	if err != nil {
		return nil, err
	}
	now := time.Now().UTC().Truncate(time.Second)
	if now.After(parent.NotAfter) {
		return nil, fmt.Errorf("the CA's signing certificate expired at %s", parent.NotAfter.Format(time.RFC3339))
	}
	end := now.Add(ttl)
	if end.After(parent.NotAfter) {
		end = parent.NotAfter
	}
	return &x509.Certificate{
		SerialNumber: pki.NewSerial(), URIs: []*url.URL{id}, DNSNames: csr.DNSNames, IPAddresses: csr.IPAddresses,
		NotBefore: now.Add(-clockSkew), NotAfter: end, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement | x509.KeyUsageDataEncipherment,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}, SubjectKeyId: keyID, AuthorityKeyId: parent.SubjectKeyId,
	}, nil
}
