package enrollment

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o adoption_gen.go -tests=false -io=false

// An AdoptRequest hands the CA of lictor init to the servers.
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
			return &Change{Cluster: &Cluster{Authority: *a, Adopted: true}}, s.cfg.CheckAdoption(a.Active.Cert)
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
	ca.Cert = encodePEM("CERTIFICATE", pair.Leaf.Raw) // the text is published, and may also hold the key
	if s.Lifetime, err = time.ParseDuration(cmp.Or(r.CertificateLifetime, "0")); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "CertificateLifetime must be a duration such as 720h")
	}
	s.Domains = pair.Leaf.PermittedDNSDomains
	if s, err = s.normalized(); err != nil {
		return nil, err
	}
	return &Authority{Settings: s, Active: ca, Chain: []string{ca.Cert}}, nil
}

// isAdoptable reports whether lictor init could have created the token for this node.
func (a *admission) isAdoptable(t *aclstore.Token) bool {
	identity := []aclstore.NodeIdentity{{NodeName: a.request.Node, Datacenter: a.cluster.Authority.Settings.Datacenter}}
	return a.cluster.Adopted && a.old == nil && t != nil && t.ExpirationTime == 0 && slices.Equal(t.NodeIdentities, identity)
}
