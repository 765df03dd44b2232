package ca

import (
	"context"
	"sync/atomic"

	"lictor/internal/acl"
	"lictor/internal/foundation/reason"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// RootsQuery lists all CA roots.
var RootsQuery = rpc.Query[struct{}, *Roots]{Name: "ConnectCA.Roots"}

// Roots are all roots that clients must trust.
type Roots struct {
	ActiveRootID string
	TrustDomain  string
	Roots        []*Root `msg:"Roots,allownil"`

	Origin *replicator.Origin `json:"-" msg:"Origin,omitempty"` // for secondary datacenters
	// PeerMesh means that the cluster has used mesh traffic between peers. Until then, proxies need no query about that.
	PeerMesh bool `json:"-" msg:"PeerMesh,omitempty"`
	// GatewayFederation means the same for WAN federation through mesh gateways.
	GatewayFederation bool `json:"-" msg:"GatewayFederation,omitempty"`
	// FromConsul means that a Consul server sent the roots, so the three fields above say nothing.
	FromConsul bool `json:"-" msg:"FromConsul,omitempty"`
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

// A Service serves the CA's RPC methods and queries on a server.
type Service struct {
	Log     state.Log
	Enabled bool   // as configured by connect.enabled
	Primary string // the primary datacenter; empty in the primary itself
	// RequireFeature records that a server feature is in use.
	RequireFeature func(ctx context.Context, name string) error
	// PrimaryCA signs a secondary datacenter's intermediate when its provider changes.
	PrimaryCA PrimaryClient
	// Bootstrap is this server's connect.ca_provider and connect.ca_config. Nil means the defaults.
	Bootstrap *Bootstrap
	Vault     VaultOptions
	Subjects  Subjects

	clients    vaultClients
	grants     grantHistory
	startError atomic.Pointer[error] // why the configured provider last failed to start
	health     atomic.Pointer[Health]
	pending    atomic.Pointer[pendingIntermediate]
}

// ErrDisabled means that connect.enabled is false.
var ErrDisabled = reason.With(rpc.Errorf(rpc.Internal, "Connect must be enabled in order to use this endpoint"), reason.Disabled)

// Roots serves RootsQuery. Roots are public, so it requires no permission.
func (s *Service) Roots(tx *state.Tx, _ acl.Authorizer, _ *struct{}) (*Roots, uint64, error) {
	if !s.Enabled {
		return nil, 0, ErrDisabled
	}
	if err := s.notStarted(tx); err != nil {
		return nil, 0, err
	}
	roots := &Roots{}
	for r := range RootTable.All(tx) {
		roots.Roots = append(roots.Roots, r)
		if r.Active {
			roots.ActiveRootID, roots.TrustDomain = r.ID, TrustDomain(r.ExternalTrustDomain)
		}
	}
	return roots, tx.Unwatched().Changed(RootTable.Name()), nil
}

// TrustDomainOf returns the CA's SPIFFE trust domain, or "" if the CA is not initialized.
func TrustDomainOf(tx *state.Tx) string {
	for a := range AuthorityTable.All(tx) {
		return TrustDomain(a.ClusterID)
	}
	return ""
}
