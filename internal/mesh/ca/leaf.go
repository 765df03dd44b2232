package ca

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/url"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o leaf_gen.go -tests=false -io=false

// The RPCs for leaf certificates. Both require service:write.
var (
	// TermsQuery returns a service's Terms. A change of the result means that the certificate must be renewed.
	TermsQuery = rpc.Query[ForService, *Terms]{Name: "ConnectCA.Terms"}
	// SignLeafMethod signs a service's certificate.
	SignLeafMethod = rpc.Method[LeafRequest, *Leaf]{Name: "ConnectCA.Sign", Idempotent: true}
)

// ForService names a service.
type ForService struct{ Service string }

// Terms are the identity and root that a service's certificate must have.
type Terms struct {
	URI  string // the service's SPIFFE ID
	Root string // ID of the active root
	// Retired lists the IDs of inactive roots, whose certificates remain valid.
	Retired []string `msg:"Retired,allownil"`
}

// A LeafRequest is the request for a service's certificate.
type LeafRequest struct {
	Service string
	CSR     string // PEM; its only SAN must be Terms.URI
}

// A Leaf is a service's certificate, as returned to clients. The agent generates the private key, which is never sent over RPC.
type Leaf struct {
	SerialNumber  string // in hex with colons
	CertPEM       string // followed by intermediates and cross-signed roots
	PrivateKeyPEM string `msg:"-"`
	Service       string
	ServiceURI    string
	ValidAfter    time.Time
	ValidBefore   time.Time
	CreateIndex   uint64
	ModifyIndex   uint64 // higher than that of every earlier certificate
	Root          string `json:"-"` // ID of the root that it chains to
}

// A NumberLeaf is an empty log entry whose Raft index becomes a certificate's index.
type NumberLeaf struct{}

// Apply returns the index.
func (*NumberLeaf) Apply(tx *state.Tx) (any, error) { return tx.Index(), nil }

// NewLeafRequest generates a private key and a CSR with one URI, both in PEM. DNS names require SignCSRMethod.
func NewLeafRequest(uri string, dnsNames ...string) (csr, key string, err error) {
	id, err := url.Parse(uri)
	if err != nil {
		return "", "", fmt.Errorf("invalid service URI: %w", err)
	}
	request, keyPEM, err := newRequest(&x509.CertificateRequest{URIs: []*url.URL{id}, DNSNames: dnsNames})
	return string(request), string(keyPEM), err
}

// Terms serves TermsQuery.
func (s *Signer) Terms(tx *state.Tx, az acl.Authorizer, q *ForService) (*Terms, uint64, error) {
	if err := acl.Require(az, acl.Service, q.Service, acl.Write); err != nil {
		return nil, 0, err
	}
	if !s.Enabled {
		return nil, 0, ErrDisabled
	}
	index := tx.Changed(RootTable.Name())
	root := activeRoot(tx.Unwatched())
	if root == nil {
		return nil, 0, s.notInitialized()
	}
	terms := &Terms{URI: ServiceID(TrustDomain(root.ExternalTrustDomain), s.Datacenter, q.Service).String(), Root: root.ID}
	for r := range RootTable.All(tx.Unwatched()) {
		if !r.Active {
			terms.Retired = append(terms.Retired, r.ID)
		}
	}
	return terms, index, nil
}

// SignLeaf serves SignLeafMethod.
func (s *Signer) SignLeaf(ctx context.Context, az acl.Authorizer, r *LeafRequest) (*Leaf, error) {
	if err := acl.Require(az, acl.Service, r.Service, acl.Write); err != nil {
		return nil, err
	}
	if !s.Enabled {
		return nil, ErrDisabled
	}
	csr, err := parseCSR(r.CSR)
	if err != nil {
		return nil, err
	}
	expected := csrDomain(s.Log.DB().ReadUnwatched(), csr.URIs[0].Host)
	if expected == "" {
		return nil, s.notInitialized()
	}
	id := func(domain string) *url.URL { return ServiceID(domain, s.Datacenter, r.Service) }
	switch want := id(expected).String(); {
	case r.Service == "":
		return nil, rpc.Errorf(rpc.Invalid, "Service is required")
	case csr.URIs[0].String() != want:
		return nil, rpc.Errorf(rpc.Invalid, "CSR must be for the URI %q, but is for %q", want, csr.URIs[0])
	case len(csr.DNSNames)+len(csr.IPAddresses)+len(csr.EmailAddresses) > 0:
		return nil, rpc.Errorf(rpc.Invalid, "CSR: a service certificate must have no SANs other than its URI")
	}
	signed, index, err := s.issueIndexed(ctx, csr, id)
	if err != nil {
		return nil, err
	}
	return &Leaf{
		SerialNumber: colonHex(signed.SerialNumber.Bytes()), CertPEM: signed.chain, Service: r.Service, ServiceURI: signed.URIs[0].String(),
		ValidAfter: signed.NotBefore, ValidBefore: signed.NotAfter, CreateIndex: index, ModifyIndex: index, Root: signed.root,
	}, nil
}

// issueIndexed signs a CSR within the rate limits and returns the certificate's Raft index. The log entry comes first: it
// proves that this server leads, and so has the newest root.
func (s *Signer) issueIndexed(ctx context.Context, csr *x509.CertificateRequest, id func(domain string) *url.URL) (*issued, uint64, error) {
	release, err := s.admit(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer release()
	index, err := s.Log.Apply(ctx, &NumberLeaf{})
	if err != nil {
		return nil, 0, err
	}
	signed, err := s.issue(ctx, csr, id)
	return signed, index.(uint64), err
}
