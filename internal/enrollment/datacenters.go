package enrollment

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o datacenters_gen.go -tests=false -io=false

// The operator's RPCs for a federation. All need acl:write and operator:write.
var (
	RetireMethod  = operatorWrite[RetireRequest, bool]("Enrollment.RetireDatacenter")
	PromoteMethod = operatorWrite[PromoteRequest, bool]("Enrollment.PromoteDatacenter")
	RejoinMethod  = operatorWrite[RejoinRequest, bool]("Enrollment.RejoinDatacenter")
)

// A RetireRequest removes a secondary datacenter from the federation.
type RetireRequest struct {
	Name  string
	Force bool // although one of its servers is alive
}

// A PromoteRequest makes the datacenter that executes it the primary.
type PromoteRequest struct {
	Force bool // although a server of the primary is alive; in the primary, overrule another promotion
}

// A RejoinRequest connects a datacenter that was federated to the primary again.
type RejoinRequest struct {
	Addresses []string `msg:"Addresses,allownil"` // of the primary's servers
	Token     string   // a join token for this datacenter; not needed if only the addresses have changed
}

// A DatacenterStatus describes a member of the federation.
type DatacenterStatus struct {
	Name        string
	Role        string // `primary`, `secondary` or `retired`
	LiveServers int    // in WAN gossip
	Lagging     bool   // only the primary reports it: the secondary is silent, or lacks the last step of a rotation
}

var errNotFederated = rpc.Errorf(rpc.Invalid, "this cluster is not federated: see lictor cluster datacenter token")

// requirePrimary accepts a datacenter that is not federated.
func requirePrimary(f *Federation, own string) error {
	if f.IsSecondary(own) {
		return rpc.Errorf(rpc.Invalid, "datacenter %q is not the primary: run this command in %q", own, f.Primary())
	}
	return nil
}

func (f *Federation) checkFree(name string) error {
	if d := f.find(name); d != nil && !d.Retired {
		return rpc.Errorf(rpc.Conflict, "the federation already has a datacenter %q: choose another name, or run lictor cluster datacenter retire", name)
	}
	return nil
}

// planFederation checks that a datacenter of this name could join. It returns the row that starts the federation, unless there is one.
func (s *Service) planFederation(tx *state.Tx, c *Cluster, name string) (*Cluster, error) {
	for _, m := range s.cfg.LAN.Servers() {
		if !hasDeparted(&m) && FindHost(tx, m.Name) == nil && !mayBeRemoved(tx, &m) {
			return nil, rpc.Errorf(rpc.Invalid, "the server %s has not enrolled: run lictor cluster join -adopt on it", m.Name)
		}
	}
	own, trial := s.cfg.Datacenter, c.Authority
	f := cmp.Or(c.Federation, &Federation{Members: Members{Primary: own, WANKeys: []string{newGossipKey()}, Datacenters: []Datacenter{{Name: own}}}})
	trial.Settings.Datacenter = name
	if err := cmp.Or(requirePrimary(f, own), f.checkFree(name), trial.checkIssuing()); err != nil || c.Federation != nil {
		return nil, err
	}
	return federationChange(tx, c, f).Cluster, nil
}

// edit is update for a federated cluster. change modifies a clone of its record.
func (d Federator) edit(ctx context.Context, change func(*Federation) error) error {
	return d.update(ctx, func(tx *state.Tx, c *Cluster) (*Change, error) {
		if FederationOf(tx) == nil {
			return nil, errNotFederated
		}
		f := c.Federation.clone()
		if err := change(f); err != nil {
			return nil, err
		}
		return federationChange(tx, c, f), nil
	})
}

// Retire serves RetireMethod. It revokes the datacenter's credential and replication token, and can be repeated.
func (d Federator) Retire(ctx context.Context, az acl.Authorizer, r *RetireRequest) (bool, error) {
	if err := requireAdmin(az); err != nil {
		return false, err
	}
	name := strings.ToLower(r.Name)
	err := d.edit(ctx, func(f *Federation) error {
		switch err := requirePrimary(f, d.cfg.Datacenter); {
		case err != nil:
			return err
		case f.find(name) == nil:
			return rpc.Errorf(rpc.NotFound, "the federation has no datacenter %.64q: see lictor cluster status", name)
		case name == f.Primary():
			return rpc.Errorf(rpc.Invalid, "%s is the primary: promote another datacenter, which retires it", name)
		case !r.Force && !f.IsRetired(name) && len(liveServers(d.cfg.WANServers(), name)) > 0:
			return rpc.Errorf(rpc.Conflict, "datacenter %s has live servers: stop them first, or use -force", name)
		}
		f.retire(name)
		return nil
	})
	if err != nil {
		return false, err
	}
	d.contacts.forget(name)
	d.cfg.Logger.Info("retired datacenter", "datacenter", name, "accessor", az.Accessor())
	return true, nil
}

// Promote serves PromoteMethod. It retires the former primary, and contacts no other datacenter: they find out by themselves.
func (d Federator) Promote(ctx context.Context, az acl.Authorizer, r *PromoteRequest) (bool, error) {
	if err := requireAdmin(az); err != nil {
		return false, err
	}
	own := d.cfg.Datacenter
	err := d.edit(ctx, func(f *Federation) error {
		switch {
		case f.IsRetired(own): // it stays alone, so its term must not attract the others
			for _, other := range f.Members.Datacenters {
				f.retire(other.Name)
			}
			f.find(own).Retired = false
			f.replacePrimary(own, 0)
		case !r.Force && !f.IsSecondary(own):
		case !r.Force && len(liveServers(d.cfg.WANServers(), f.Primary())) > 0:
			return rpc.Errorf(rpc.Conflict, "gossip lists a server of the primary datacenter %s as alive: stop them all and wait two minutes, "+
				"or use -force", f.Primary())
		default:
			f.replacePrimary(own, f.Members.Term+1)
		}
		f.Credential, f.JoinTokenID = "", ""
		return nil
	})
	if err == nil {
		d.cfg.Logger.Warn("promoted this datacenter to the primary; run lictor restart on each server", "accessor", az.Accessor())
	}
	return err == nil, err
}

// Rejoin serves RejoinMethod. Only a primary whose CA descends from this datacenter's gets the token. It can be repeated.
func (d Federator) Rejoin(ctx context.Context, az acl.Authorizer, r *RejoinRequest) (bool, error) {
	if err := requireAdmin(az); err != nil {
		return false, err
	}
	token, err := r.parse(d.cfg.Datacenter)
	if err != nil {
		return false, err
	}
	request := &SyncRequest{Datacenter: d.cfg.Datacenter}
	if err := d.edit(ctx, func(f *Federation) error { return d.prepareRejoin(f, token, request) }); err != nil {
		return false, err
	}
	peer := Peer{Addresses: r.Addresses, Roots: AuthorityOf(d.cfg.Log.DB().ReadUnwatched()).Roots(), CAHash: token.CAHash}
	resp, err := d.cfg.CallDatacenter(ctx, peer, request)
	switch {
	case err != nil:
		return false, rpc.Errorf(rpc.Conflict, "failed to join the primary datacenter: %v", err)
	case resp.Retired:
		return false, rpc.Errorf(rpc.Conflict, "%v", errRetired)
	case resp.Update == nil:
		return false, rpc.Errorf(rpc.Conflict, "these servers are not the primary's: give an address in datacenter %q", resp.Primary)
	}
	err = d.edit(ctx, func(f *Federation) error {
		joined := resp.Update.Federation(request, r.Addresses)
		joined.JoinTokenID = cmp.Or(joined.JoinTokenID, f.JoinTokenID)
		*f = *joined
		return nil
	})
	if err == nil {
		d.cfg.Logger.Info("joined the primary datacenter", "primary", resp.Primary, "accessor", az.Accessor())
	}
	return err == nil, err
}

func (r *RejoinRequest) parse(own string) (token JoinToken, err error) {
	if len(r.Addresses) == 0 || len(r.Addresses) > maxNames || r.Msgsize() > maxRequestBytes {
		return token, rpc.Errorf(rpc.Invalid, "give 1 to %d addresses of the primary datacenter's servers", maxNames)
	}
	if r.Token == "" {
		return token, nil
	}
	if token, err = ParseJoinToken(r.Token); err != nil || token.Role != RoleDatacenter || token.Datacenter != own {
		return token, rpc.Errorf(rpc.Invalid, "the token must be the output of lictor cluster datacenter token %s", own)
	}
	return token, nil
}

// prepareRejoin puts the credentials into a request. A new one is stored first, so that a lost response does not waste the token.
func (d Federator) prepareRejoin(f *Federation, token JoinToken, r *SyncRequest) error {
	own := d.cfg.Datacenter
	switch {
	case d.cfg.CallDatacenter == nil:
		return errDisabled
	case !f.IsSecondary(own) && len(f.Others(own)) > 0:
		return rpc.Errorf(rpc.Conflict, "%s is the primary of other datacenters: promote one of them, or retire them all", own)
	case token.Secret != "" && token.ID() != f.JoinTokenID:
		f.PendingCredential = cmp.Or(f.PendingCredential, rand.Text())
		r.Credential, r.JoinSecret = f.PendingCredential, token.Secret
	case f.Credential == "":
		return rpc.Errorf(rpc.Invalid, "this datacenter has no credential: give a token from lictor cluster datacenter token")
	default:
		r.Credential = f.Credential
	}
	return nil
}

// Federation returns the record of the secondary datacenter that sent r to these addresses.
func (u *Update) Federation(r *SyncRequest, addresses []string) *Federation {
	f := &Federation{Members: u.Members, Credential: r.Credential, ReplicationToken: u.ReplicationToken, Addresses: addresses}
	if r.JoinSecret != "" {
		f.JoinTokenID = tokenID(r.JoinSecret)
	}
	return f
}

// lagging returns the secondaries whose last report lacks a step. It returns none in a secondary, and f may be nil.
func (s *Service) lagging(f *Federation, has func(Progress) bool) (names []string) {
	if f.IsSecondary(s.cfg.Datacenter) {
		return nil
	}
	for _, other := range f.Others(s.cfg.Datacenter) {
		if age, progress, heard := s.contacts.of(other.Name); !heard || age >= maxSilence || !has(progress) {
			names = append(names, other.Name)
		}
	}
	return names
}

// describeFederation fills in the fields of a federated cluster's status.
func (s *Service) describeFederation(c *Cluster, status *Status) {
	f := c.Federation
	if f == nil {
		return
	}
	status.Primary, status.NeedsRestart = f.Primary(), f.Primary() != s.cfg.Primary
	if _, err := s.contacts.own(); err != nil {
		status.SyncError = err.Error()
	}
	lagging, wan := s.lagging(f, func(p Progress) bool { return p == Progress{c.Authority.Revision(), f.keysHash()} }), s.cfg.WANServers()
	for _, d := range f.Members.Datacenters {
		role := "secondary"
		if d.Retired {
			role = "retired"
		} else if d.Name == f.Primary() {
			role = "primary"
		}
		status.Datacenters = append(status.Datacenters,
			DatacenterStatus{Name: d.Name, Role: role, LiveServers: len(liveServers(wan, d.Name)), Lagging: slices.Contains(lagging, d.Name)})
	}
}

// SyncOverdue returns for how long this leader of a secondary datacenter has failed to follow the primary, or 0.
func (d Federator) SyncOverdue() time.Duration {
	overdue, _ := d.contacts.own()
	return overdue
}
