package enrollment

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o adoption_gen.go -tests=false -io=false

// An AdoptRequest hands the CA that the agents trust to the servers.
type AdoptRequest struct {
	CACert              string // PEM
	CAKey               string // PEM
	CertificateLifetime string // a duration; the default is `720h`
}

// Adopt serves AdoptMethod. It requires acl:write and operator:write, and can be repeated with the same CA.
func (s *Service) Adopt(ctx context.Context, az acl.Authorizer, r *AdoptRequest) (bool, error) {
	if err := requireAdmin(az); err != nil {
		return false, err
	}
	a, err := r.authority(Settings{Datacenter: s.cfg.Datacenter, Domain: s.cfg.Domain})
	if err != nil {
		return false, err
	}
	err = s.write(ctx, exclusive, func(tx *state.Tx) (*Change, error) {
		switch old := AuthorityOf(tx); {
		case old == nil:
			return &Change{Cluster: &Cluster{Authority: *a, Adopted: true}}, cmp.Or(s.cfg.CheckAdoption(a.Active.Cert), a.checkIssuing())
		case old.Active.Cert != a.Active.Cert:
			return nil, rpc.Errorf(rpc.Conflict, "this cluster already uses enrollment, with another CA")
		}
		return nil, nil
	})
	return err == nil, err
}

func (r *AdoptRequest) authority(s Settings) (*Authority, error) {
	ca := CA{Cert: r.CACert, Key: r.CAKey}
	pair, err := ca.parse()
	if err != nil || !pair.Leaf.IsCA || r.Msgsize() > maxRequestBytes {
		return nil, rpc.Errorf(rpc.Invalid, "CACert and CAKey must be a CA certificate and its private key in PEM, of at most %d bytes", maxRequestBytes)
	}
	ca.Cert = pki.EncodeCertificate(pair.Leaf.Raw) // the text is published, and may also hold the key
	if s.Lifetime, err = time.ParseDuration(cmp.Or(r.CertificateLifetime, "0")); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "CertificateLifetime must be a duration such as 720h")
	}
	s.Domains = pair.Leaf.PermittedDNSDomains
	if s, err = s.normalized(); err != nil {
		return nil, err
	}
	return &Authority{Settings: s, Active: ca, Chain: []string{ca.Cert}}, nil
}

// checkIssuing fails if agents would reject the CA's certificates, because of its validity, key usage or constraints.
func (a *Authority) checkIssuing() error {
	_, csr, err := NewKey()
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(a.Active.Cert))
	for role, usage := range map[string]x509.ExtKeyUsage{RoleServer: x509.ExtKeyUsageServerAuth, RoleClient: x509.ExtKeyUsageClientAuth} {
		var leaf *x509.Certificate
		resp, err := a.Issue(&Host{Node: "trial", Role: role}, csr)
		if err == nil {
			leaf, err = pki.ParseCertificate(resp.Certificate)
		}
		if err == nil {
			_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}})
		}
		if err != nil {
			return rpc.Errorf(rpc.Invalid, "this CA cannot issue agent certificates (%v): first change to one from lictor tls ca create", err)
		}
	}
	return nil
}

// checkNamesKept fails if the trust step that led to a would drop names from certificates. An adopted CA may have no name constraint,
// and no later step can add a domain.
func (a *Authority) checkNamesKept(tx *state.Tx, r *RotateRequest) error {
	if r.Step != StepTrust || r.Force {
		return nil
	}
	active, activeErr := pki.ParseCertificate(a.Active.Cert)
	next, nextErr := pki.ParseCertificate(a.Next.Cert)
	if err := cmp.Or(activeErr, nextErr); err != nil {
		return err
	}
	var names []string
	for h := range Hosts.All(tx) {
		names = append(names, h.DNSNames...)
	}
	for t := range JoinTokens.All(tx) {
		if t.valid() {
			names = append(names, t.DNSNames...)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !permits(active, name) || permits(next, name) })
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return rpc.Errorf(rpc.Invalid, "the new CA's name constraint would drop %s from certificates: add their domains with -dns-domain",
		listNames(slices.Compact(names)))
}

// isAdoptable reports whether the token is this node's alone. With further grants it may be shared, unless lictor init created it.
func (a *admission) isAdoptable(t *aclstore.Token) bool {
	identity := []aclstore.NodeIdentity{{NodeName: a.request.Node, Datacenter: a.cluster.Authority.Settings.Datacenter}}
	if !a.cluster.Adopted || a.old != nil || t == nil || t.ExpirationTime != 0 || !slices.Equal(t.NodeIdentities, identity) {
		return false
	}
	return len(t.Policies)+len(t.Roles)+len(t.ServiceIdentities)+len(t.TemplatedPolicies) == 0 || strings.HasPrefix(t.Description, "lictor init: ")
}

// repeatsAdoption reports whether a running agent repeats a request whose response it has never used. The caller compares the address.
func (a *admission) repeatsAdoption() bool {
	return a.cluster.Adopted && a.isRepeated() && a.old.Address != "" && a.request.provenCertificate(&a.cluster.Authority) != nil
}

// checkNodeID refuses to enroll an existing agent under another name, with which it could not start.
func (a *admission) checkNodeID() error {
	n := catalog.FindNodeByID(a.tx, a.request.NodeID)
	if a.cluster.Adopted && a.request.Certificate != "" && n != nil && !strings.EqualFold(n.Node, a.request.Node) {
		return rpc.Errorf(rpc.Conflict, "this agent is named %s, not %s: pass its command-line flags with -agent-flags", n.Node, a.request.Node)
	}
	return nil
}
