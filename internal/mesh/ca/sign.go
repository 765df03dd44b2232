package ca

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//msgp:ignore Signer issued
//go:generate go tool msgp -o sign_gen.go -tests=false -io=false

// SignMethod asks for the certificate of a client agent. Who has none yet may ask.
var SignMethod = rpc.Method[SignRequest, *Signed]{Name: "AutoEncrypt.Sign", Anywhere: true, Repeatable: true}

// A SignRequest is for a client agent's certificate.
type SignRequest struct {
	Node string
	// CSR is PEM. Its only URI is the agent's SPIFFE id, see AgentID; names and addresses are taken over.
	CSR string
}

// Signed is a certificate with what belongs to it.
type Signed struct {
	Cert        string    // PEM
	ValidBefore time.Time // when it expires
	Roots       []string  `msg:"Roots,allownil"` // PEM: of the authorities whose certificates clients have
}

const (
	leafTTL   = 72 * time.Hour // of leaves: Consul's default
	backdated = time.Minute    // for clocks that are behind
	maxCSR    = 16 << 10
	maxNames  = 64
	minRSA    = 2048
)

// AgentID is the SPIFFE id of a client agent. Its domain is that of the cluster, or anything where that is not known.
func AgentID(domain, datacenter, node string) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: domain, Path: agentPath + datacenter + "/id/" + node}
}

const agentPath = "/agent/client/dc/"

// placeholderDomain is the trust domain in the CSR of an agent that does not know the real one yet.
const placeholderDomain = "dummy.trustdomain"

// IsAgent tells whether a certificate of the authority with this trust domain is that of a client agent: an AgentID is all
// that it names by URI.
func IsAgent(c *x509.Certificate, domain string) bool {
	if len(c.URIs) != 1 || domain == "" {
		return false
	}
	id := c.URIs[0]
	if id.Host == placeholderDomain { // Consul 1.7.3 copies it from the CSR into the certificate
		domain = placeholderDomain
	}
	rest, ok := strings.CutPrefix(id.Path, agentPath)
	datacenter, node, named := strings.Cut(rest, "/id/")
	return ok && named && datacenter != "" && node != "" && id.String() == AgentID(domain, datacenter, node).String()
}

// NewRequest makes a key and the request for a certificate of it, both PEM.
func NewRequest(datacenter, node string, names []string, addresses []net.IP) (csr, key []byte, err error) {
	return newRequest(&x509.CertificateRequest{URIs: []*url.URL{AgentID(placeholderDomain, datacenter, node)}, DNSNames: names, IPAddresses: addresses})
}

func newRequest(t *x509.CertificateRequest) (csr, key []byte, err error) {
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generate a key: %w", err)
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, t, secret)
	if err != nil {
		return nil, nil, fmt.Errorf("create CSR: %w", err)
	}
	encoded, err := x509.MarshalECPrivateKey(secret)
	if err != nil {
		return nil, nil, fmt.Errorf("encode a key: %w", err)
	}
	csr = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
	return csr, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: encoded}), nil
}

// A Signer signs for client agents and for services.
type Signer struct {
	*Service
	Datacenter string
	Allowed    bool     // as configured by auto_encrypt.allow_tls
	Domains    []string // DNS domains of the cluster, in which names of servers are nobody else's
	pace       pace
}

// NewSigner makes a Signer that signs only so much at a time.
func NewSigner(s *Service, allowed bool, datacenter string, domains ...string) *Signer {
	return &Signer{Service: s, Datacenter: datacenter, Allowed: allowed, Domains: domains}
}

// What clients are told that get no certificate.
var (
	errSignRate   = rpc.Errorf(rpc.Limited, "certificate signing rate limit exceeded: try again later")
	errNotAllowed = rpc.Errorf(rpc.NotImplemented, "this server does not issue client certificates: auto_encrypt.allow_tls is not set")
)

// Sign answers SignMethod, to who may register the node.
func (s *Signer) Sign(ctx context.Context, az acl.Authorizer, r *SignRequest) (*Signed, error) {
	if err := acl.Require(az, acl.Node, r.Node, acl.Write); err != nil {
		return nil, err
	}
	if !s.Allowed {
		return nil, errNotAllowed
	}
	leave, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return s.SignFor(r)
}

// SignFor is Sign for who has made sure in another way that the node is who it says.
func (s *Signer) SignFor(r *SignRequest) (*Signed, error) {
	if !s.Enabled {
		return nil, ErrDisabled
	}
	csr, err := s.read(r)
	if err != nil {
		return nil, err
	}
	signed, err := s.issue(csr, func(domain string) *url.URL { return AgentID(domain, s.Datacenter, r.Node) })
	if err != nil {
		return nil, err
	}
	return &Signed{Cert: signed.chain, ValidBefore: signed.NotAfter, Roots: signed.roots}, nil
}

// readCSR reads a request for a certificate, and refuses one that nobody's certificate could be made of.
func readCSR(text string) (*x509.CertificateRequest, error) {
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
	return csr, strong(csr.PublicKey)
}

// read reads a request for an agent's certificate and refuses what must not be signed.
func (s *Signer) read(r *SignRequest) (*x509.CertificateRequest, error) {
	csr, err := readCSR(r.CSR)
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
		if !s.signs(name) {
			return nil, rpc.Errorf(rpc.Invalid, "CSR: a client certificate cannot include the name %q", name)
		}
	}
	return csr, nil
}

// signs tells whether a client may have a name: none with wildcards, and none that a server may have.
func (s *Signer) signs(name string) bool {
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

// strong refuses keys that are easily broken.
func strong(key crypto.PublicKey) error {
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

// issued is a certificate that was signed.
type issued struct {
	*x509.Certificate
	chain string   // PEM: the certificate, and those by which who trusts only the root before trusts it
	root  string   // the id of the root under which it is signed
	roots []string // PEM: all
}

func activeRoot(tx *state.Tx) *Root {
	for r := range RootTable.All(tx) {
		if r.Active {
			return r
		}
	}
	return nil
}

// issue signs what has been read, for the id that is given the trust domain.
func (s *Signer) issue(csr *x509.CertificateRequest, id func(domain string) *url.URL) (*issued, error) {
	tx := s.Log.DB().Read().Unwatched()
	issuer, err := ActiveIssuer(tx)
	if err != nil {
		return nil, err
	}
	t, err := template(csr, id(TrustDomain(issuer.root.ExternalTrustDomain)), issuer.Cert, settings(tx).LeafTTL)
	if err != nil {
		return nil, err
	}
	answer := &issued{Certificate: t, root: issuer.root.ID}
	if answer.chain, err = issuer.sign(t, csr.PublicKey); err != nil {
		return nil, err
	}
	for _, cert := range slices.Backward(issuer.root.IntermediateCerts) { // the leaf's issuer comes first
		answer.chain += cert
	}
	for r := range RootTable.All(tx) {
		answer.roots = append(answer.roots, r.RootCert)
	}
	return answer, nil
}

// template is the certificate to sign: of the request only the key, names and addresses are taken over. Serial numbers
// are random, so that servers need not agree on them.
func template(csr *x509.CertificateRequest, id *url.URL, parent *x509.Certificate, ttl time.Duration) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("generate serial number: %w", err)
	}
	der, err := x509.MarshalPKIXPublicKey(csr.PublicKey)
	if err != nil {
		return nil, fmt.Errorf("encode a public key: %w", err)
	}
	keyID := sha256.Sum256(der)
	now := time.Now().UTC().Truncate(time.Second)
	if now.After(parent.NotAfter) {
		return nil, fmt.Errorf("the CA's signing certificate expired at %s", parent.NotAfter.Format(time.RFC3339))
	}
	end := now.Add(ttl)
	if end.After(parent.NotAfter) {
		end = parent.NotAfter
	}
	return &x509.Certificate{
		SerialNumber: serial, URIs: []*url.URL{id}, DNSNames: csr.DNSNames, IPAddresses: csr.IPAddresses,
		NotBefore: now.Add(-backdated), NotAfter: end, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement | x509.KeyUsageDataEncipherment,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}, SubjectKeyId: keyID[:], AuthorityKeyId: parent.SubjectKeyId,
	}, nil
}
