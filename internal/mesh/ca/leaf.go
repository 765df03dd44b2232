package ca

import (
	"context"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net/url"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o leaf_gen.go -tests=false -io=false

// What agents ask about the certificates of services, for who may register the service.
var (
	// TermsQuery asks what a certificate must be like, and when the answer changes a new one is due.
	TermsQuery = rpc.Query[ForService, *Terms]{Name: "ConnectCA.Terms"}
	// SignLeafMethod asks for a certificate.
	SignLeafMethod = rpc.Method[LeafRequest, *Leaf]{Name: "ConnectCA.Sign", Repeatable: true}
)

// ForService names a service.
type ForService struct{ Service string }

// Terms are what the certificate of a service must be like.
type Terms struct {
	URI  string // the service's SPIFFE id
	Root string // the id of the root under which it is signed
	// Retired lists the IDs of inactive roots, whose certificates remain valid.
	Retired []string `msg:"Retired,allownil"`
}

// A LeafRequest is for the certificate of a service.
type LeafRequest struct {
	Service string
	CSR     string // PEM. It has the URI that Terms tell, and no other name.
}

// A Leaf is the certificate of a service, as clients see it. Its key is known to the agent that has made it and to the
// service, and never travels between agents.
type Leaf struct {
	SerialNumber  string // in hex with colons
	CertPEM       string // with the certificates by which who trusts only an older root trusts it
	PrivateKeyPEM string `msg:"-"`
	Service       string
	ServiceURI    string
	ValidAfter    time.Time
	ValidBefore   time.Time
	CreateIndex   uint64
	ModifyIndex   uint64 // higher than that of every certificate that was signed before
	Root          string `json:"-"` // the id of the root under which it is signed
}

// A NumberLeaf gives a certificate its index, which is that of the entry in the log.
type NumberLeaf struct{}

// Apply answers the index.
func (*NumberLeaf) Apply(tx *state.Tx) (any, error) { return tx.Index(), nil }

// RenewAfter is how long after its beginning a certificate with this life is to be replaced: when between half and two thirds
// of it have passed, so that those which were made together are not replaced together.
func RenewAfter(life time.Duration) time.Duration {
	return life/2 + rand.N(life/6+1)
}

// NewLeafRequest makes a key and the request for a certificate with one URI, both PEM. DNS names require SignCSRMethod.
func NewLeafRequest(uri string, dnsNames ...string) (csr, key string, err error) {
	id, err := url.Parse(uri)
	if err != nil {
		return "", "", fmt.Errorf("invalid service URI: %w", err)
	}
	request, secret, err := newRequest(&x509.CertificateRequest{URIs: []*url.URL{id}, DNSNames: dnsNames})
	return string(request), string(secret), err
}

// Terms answers TermsQuery.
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
		return nil, 0, errNoAuthority
	}
	terms := &Terms{URI: ServiceID(TrustDomain(root.ExternalTrustDomain), s.Datacenter, q.Service).String(), Root: root.ID}
	for r := range RootTable.All(tx.Unwatched()) {
		if !r.Active {
			terms.Retired = append(terms.Retired, r.ID)
		}
	}
	return terms, index, nil
}

// SignLeaf answers SignLeafMethod.
func (s *Signer) SignLeaf(ctx context.Context, az acl.Authorizer, r *LeafRequest) (*Leaf, error) {
	if err := acl.Require(az, acl.Service, r.Service, acl.Write); err != nil {
		return nil, err
	}
	if !s.Enabled {
		return nil, ErrDisabled
	}
	csr, err := readCSR(r.CSR)
	if err != nil {
		return nil, err
	}
	expected := csrDomain(s.Log.DB().Read().Unwatched(), csr.URIs[0].Host)
	if expected == "" {
		return nil, errNoAuthority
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
		SerialNumber: colons(signed.SerialNumber.Bytes()), CertPEM: signed.chain, Service: r.Service, ServiceURI: signed.URIs[0].String(),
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
	signed, err := s.issue(csr, id)
	return signed, index.(uint64), err
}
