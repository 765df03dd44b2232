package ca

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// RootsQuery asks for all roots.
var RootsQuery = rpc.Query[struct{}, *Roots]{Name: "ConnectCA.Roots"}

// Roots are all roots that clients must trust.
type Roots struct {
	ActiveRootID string
	TrustDomain  string
	Roots        []*Root `msg:"Roots,allownil"`
}

// csrDomain returns the trust domain to expect in a CSR that names host. A former one is accepted, because the agent's cached
// roots may be behind. The certificate always gets the current one.
func csrDomain(tx *state.Tx, host string) string {
	for r := range RootTable.All(tx) {
		if TrustDomain(r.ExternalTrustDomain) == host {
			return host
		}
	}
	return TrustDomainOf(tx)
}

// A Service answers the package's queries on a server.
type Service struct {
	Log     state.Log
	Enabled bool   // as configured by connect.enabled
	Primary string // the primary datacenter; empty in the primary itself
	// RequireFeature fails unless every server supports a feature. Only intermediates need it.
	RequireFeature func(ctx context.Context, name string) error
}

// ErrDisabled tells that the mesh is switched off.
var ErrDisabled = rpc.Errorf(rpc.Internal, "Connect must be enabled in order to use this endpoint")

// Roots answers RootsQuery, to anybody: roots are public.
func (s *Service) Roots(tx *state.Tx, _ acl.Authorizer, _ *struct{}) (*Roots, uint64, error) {
	if !s.Enabled {
		return nil, 0, ErrDisabled
	}
	answer := &Roots{}
	for r := range RootTable.All(tx) {
		answer.Roots = append(answer.Roots, r)
		if r.Active {
			answer.ActiveRootID, answer.TrustDomain = r.ID, TrustDomain(r.ExternalTrustDomain)
		}
	}
	return answer, tx.Unwatched().Changed(RootTable.Name()), nil
}

// TrustDomainOf is the SPIFFE trust domain of the authority that there is, "" if there is none.
func TrustDomainOf(tx *state.Tx) string {
	for a := range AuthorityTable.All(tx) {
		return TrustDomain(a.ClusterID)
	}
	return ""
}

// Ensure creates a root with the default settings for the cluster with this ID, unless there is one.
func Ensure(ctx context.Context, log state.Log, clusterID string, now time.Time) error {
	return (&Bootstrap{clusterID, defaultForm()}).Ensure(ctx, log, now)
}
