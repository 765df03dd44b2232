package ca

import (
	"context"
	"crypto/x509"
	"net/url"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//msgp:ignore Subject
//go:generate go tool msgp -o csr_gen.go -tests=false -io=false

// SignCSRMethod signs a CSR for the identity in its URI. Consul client agents use it for services and gateways, and to renew
// their own certificates.
var SignCSRMethod = rpc.Method[CSRRequest, *Certificate]{Name: "ConnectCA.SignCSR", Idempotent: true}

// A CSRRequest holds a PEM-encoded CSR.
type CSRRequest struct{ CSR string }

// A Certificate is a signed CSR.
type Certificate struct {
	Chain string // PEM, leaf first
	Index uint64 // higher than that of every earlier certificate
}

// A Subject is the identity in a SPIFFE ID. At most one field is set.
type Subject struct {
	Service, Node string
	MeshGateway   bool
}

const meshGatewayPath = "/gateway/mesh/dc/"

// MeshGatewayID returns the SPIFFE ID of a datacenter's mesh gateways.
func MeshGatewayID(domain, datacenter string) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: domain, Path: meshGatewayPath + datacenter}
}

// SubjectOf classifies a SPIFFE ID without validating its trust domain or datacenter.
func SubjectOf(id *url.URL) Subject {
	if rest, ok := strings.CutPrefix(id.Path, agentPath); ok {
		_, node, _ := strings.Cut(rest, "/id/")
		return Subject{Node: node}
	}
	return Subject{Service: ServiceOf(id.String()), MeshGateway: strings.HasPrefix(id.Path, meshGatewayPath)}
}

// NodeOfCSR returns the name of the client agent that a CSR is for.
func NodeOfCSR(text string) (string, error) {
	csr, err := parseCSR(text)
	if err != nil {
		return "", err
	}
	node := SubjectOf(csr.URIs[0]).Node
	if node == "" {
		return "", rpc.Errorf(rpc.Invalid, "CSR must be for a client agent, but is for %q", csr.URIs[0])
	}
	return node, nil
}

// SignCSR serves SignCSRMethod. It requires service:write, node:write or, for a mesh gateway, mesh:write.
func (s *Signer) SignCSR(ctx context.Context, az acl.Authorizer, r *CSRRequest) (*Certificate, error) {
	csr, err := parseCSR(r.CSR)
	if err != nil {
		return nil, err
	}
	id, err := s.authorizeID(az, csr.URIs[0])
	if err != nil {
		return nil, err
	}
	if !s.Enabled {
		return nil, ErrDisabled
	}
	if node := SubjectOf(csr.URIs[0]).Node; node != "" { // an agent may not know the trust domain yet
		_, err = s.parseAgentCSR(&SignRequest{Node: node, CSR: r.CSR})
	} else {
		err = s.validateWorkloadCSR(csr, id)
	}
	if err != nil {
		return nil, err
	}
	signed, index, err := s.issueIndexed(ctx, csr, id)
	if err != nil {
		return nil, err
	}
	return &Certificate{Chain: signed.chain, Index: index}, nil
}

// authorizeID checks the permission for a requested SPIFFE ID. It returns a function that builds the canonical ID.
func (s *Signer) authorizeID(az acl.Authorizer, requested *url.URL) (func(domain string) *url.URL, error) {
	switch subject := SubjectOf(requested); {
	case subject.Service != "":
		id := func(domain string) *url.URL { return ServiceID(domain, s.Datacenter, subject.Service) }
		return id, acl.Require(az, acl.Service, subject.Service, acl.Write)
	case subject.Node != "":
		id := func(domain string) *url.URL { return AgentID(domain, s.Datacenter, subject.Node) }
		return id, acl.Require(az, acl.Node, subject.Node, acl.Write)
	case subject.MeshGateway:
		id := func(domain string) *url.URL { return MeshGatewayID(domain, s.Datacenter) }
		return id, acl.Require(az, acl.Mesh, "", acl.Write)
	}
	return nil, rpc.Errorf(rpc.Invalid, "CSR must be for a service, client agent or mesh gateway, but is for %q", requested)
}

// validateWorkloadCSR checks the CSR of a service or gateway. Ingress gateways need DNS SANs, including wildcards, but no SAN
// may match a server's name: Consul clients with auto_encrypt trust this CA when they verify servers.
func (s *Signer) validateWorkloadCSR(csr *x509.CertificateRequest, id func(domain string) *url.URL) error {
	expected := csrDomain(s.Log.DB().ReadUnwatched(), csr.URIs[0].Host)
	if expected == "" {
		return s.notInitialized()
	}
	got, want := csr.URIs[0], id(expected)
	if got.Scheme != want.Scheme || !strings.EqualFold(got.Host, want.Host) || got.Path != want.Path {
		return rpc.Errorf(rpc.Invalid, "CSR must be for the URI %q, but is for %q", want, got)
	}
	if len(csr.EmailAddresses) > 0 {
		return rpc.Errorf(rpc.Invalid, "CSR must have no email SANs")
	}
	for _, name := range csr.DNSNames {
		label := "server"
		if strings.HasPrefix(name, "*.ingress.") && s.Datacenter != "ingress" {
			label = "service"
		}
		if !s.allowsDNSName(strings.ReplaceAll(name, "*", label)) {
			return rpc.Errorf(rpc.Invalid, "CSR: a service certificate cannot include the name %q", name)
		}
	}
	return nil
}
