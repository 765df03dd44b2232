package enrollment

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Federator Peer syncPlan
//go:generate go tool msgp -o sync_gen.go -tests=false -io=false

// SyncMethod is the one RPC with which enrolled datacenters maintain their federation. It needs neither gossip nor a certificate that
// the callee's TLS accepts, so a datacenter that has missed a rotation can catch up. The credentials are in the request.
var SyncMethod = rpc.Method[SyncRequest, *SyncResponse]{Name: "Enrollment.Sync", Unauthenticated: true, Idempotent: true,
	Class: rpc.ClassReplication, Feature: Feature}

// minCredentialBytes is the length of crypto/rand.Text.
const minCredentialBytes = 26

// A SyncRequest needs a server certificate of the datacenter, or its join token. Without Credential, it asks only for the primary's name.
type SyncRequest struct {
	Datacenter  string
	Credential  string
	JoinSecret  string // makes Credential the datacenter's
	Certificate string // set by Prove
	Proof       []byte `msg:"Proof,allownil"`

	ClusterID string
	Progress  Progress
	Reserved  []string `msg:"Reserved,allownil"` // see Datacenter
}

// Progress says how far a secondary datacenter has followed the rotations.
type Progress struct {
	Revision string // of the CA; empty until its hosts are ready for the next step
	WANKeys  string // a hash
}

// A SyncResponse names the primary datacenter, as far as the callee knows.
type SyncResponse struct {
	Primary string
	Term    uint64
	Servers []string `msg:"Servers,allownil"` // of Primary
	Retired bool     // the caller is
	Update  *Update  // only from the primary, and only for a valid credential
}

// An Update is all that a secondary datacenter gets from the primary.
type Update struct {
	Members          Members
	Authority        Authority
	ReplicationToken string
}

// A Peer says where another datacenter's servers are, and how to verify them. Each of Roots and CAHash that is set must verify them.
type Peer struct {
	Datacenter string // empty for any
	Addresses  []string
	Roots      []string
	CAHash     string
}

// A Federator serves the RPCs and runs the leader task that concern other datacenters.
type Federator struct{ *Service }

// Sync serves SyncMethod.
func (d Federator) Sync(ctx context.Context, _ acl.Authorizer, r *SyncRequest) (*SyncResponse, error) {
	attempt := Attempt{Node: fmt.Sprintf("datacenter %.64s", r.Datacenter), Source: canonicalIP(rpc.SourceOf(ctx))}
	if !d.joins.Allow(false, attempt.Source) {
		return nil, errRateLimited
	}
	resp, err := d.sync(ctx, r)
	if attempt.Err = err; err == nil && r.JoinSecret != "" {
		attempt.Credential = "join token " + tokenID(r.JoinSecret)
		d.cfg.Logger.Info("admitted a secondary datacenter", "datacenter", r.Datacenter, "from", attempt.Source, "credential", attempt.Credential)
	}
	if err != nil || r.JoinSecret != "" { // each secondary repeats the other requests every few seconds
		d.cfg.Audit(attempt)
	}
	if err != nil {
		if d.refusals.Allow(attempt.Source) {
			d.cfg.Logger.Warn("request of another datacenter failed", "caller", attempt.Node, "from", attempt.Source, "error", err)
		}
		return nil, err
	}
	if resp.Update != nil {
		d.contacts.record(r.Datacenter, r.Progress)
	}
	return resp, nil
}

// sync takes the write lock only for an authenticated request that changes something.
func (d Federator) sync(ctx context.Context, r *SyncRequest) (resp *SyncResponse, _ error) {
	if r.Msgsize() > maxRequestBytes {
		return nil, rpc.Errorf(rpc.Invalid, "the request is larger than %d bytes", maxRequestBytes)
	}
	tx, c, err := d.read(ctx)
	if err != nil {
		return nil, err
	}
	plan := func(tx *state.Tx, c *Cluster) (change *Change, err error) {
		if FederationOf(tx) == nil {
			return nil, rpc.Errorf(rpc.Invalid, "datacenter %q is not federated: run lictor cluster datacenter token there", d.cfg.Datacenter)
		}
		p := &syncPlan{tx: tx, cluster: c, federation: c.Federation.clone(), request: r, wan: d.cfg.WANServers()}
		resp, change, err = p.run(d.cfg.Datacenter)
		return change, err
	}
	if change, err := plan(tx, c); err != nil || change == nil {
		return resp, err
	}
	err = d.update(ctx, plan)
	return resp, err
}

// A syncPlan computes the response to a SyncRequest, and its Change.
type syncPlan struct {
	tx         *state.Tx
	cluster    *Cluster
	federation *Federation // a clone
	request    *SyncRequest
	wan        []gossip.Member
	spent      []TokenRecord
}

const rejoinAdvice = "run lictor cluster datacenter join with a token from lictor cluster datacenter token"

func (p *syncPlan) run(own string) (*SyncResponse, *Change, error) {
	f, r := p.federation, p.request
	if r.JoinSecret != "" {
		if err := cmp.Or(requirePrimary(f, own), p.redeem()); err != nil {
			return nil, nil, err
		}
	} else if !r.provesServer(&p.cluster.Authority) {
		return nil, nil, denied("this request needs a server certificate of its datacenter")
	}
	caller := f.find(r.Datacenter)
	if caller == nil {
		return nil, nil, denied("datacenter %q is not a member of this federation: %s", r.Datacenter, rejoinAdvice)
	}
	resp := &SyncResponse{Primary: f.Primary(), Term: f.Members.Term, Retired: caller.Retired}
	if primary := f.find(f.Primary()); primary != nil {
		resp.Servers = primary.Servers
	}
	if caller.Retired || r.Credential == "" || f.IsSecondary(own) {
		return resp, nil, nil
	}
	if err := p.checkCaller(caller); err != nil {
		return nil, nil, err
	}
	if r.JoinSecret == "" {
		caller.JoinTokenID, caller.Reserved = "", r.Reserved
	}
	token, created := caller.ensureToken(p.tx)
	f.find(own).Reserved = serverNames(p.tx)
	f.recordServers(p.wan)
	resp.Update = &Update{Members: f.Members, Authority: p.cluster.Authority, ReplicationToken: token}
	change := federationChange(p.tx, p.cluster, f)
	if created = append(created, missingDNSToken(p.tx)...); change != nil || len(created) > 0 {
		change = cmp.Or(change, new(Change))
		change.JoinTokens, change.ACLTokens = p.spent, created
	}
	return resp, change, nil
}

// redeem records the request's datacenter and credential. Only the holder of that credential can repeat the request.
func (p *syncPlan) redeem() error {
	r := p.request
	t := findJoinToken(p.tx, r.JoinSecret)
	if t == nil || t.Datacenter != r.Datacenter || len(r.Credential) < minCredentialBytes {
		return denied("the join token is unknown, revoked or not for this datacenter: get another from lictor cluster datacenter token")
	}
	old := p.federation.find(r.Datacenter)
	repeated := old != nil && old.JoinTokenID == t.ID && old.CredentialHash == hash(r.Credential)
	var err error
	if p.spent, err = t.spend(RoleDatacenter, repeated); err != nil || repeated {
		return err
	}
	if err := p.federation.checkFree(r.Datacenter); err != nil {
		return err
	}
	return p.federation.put(Datacenter{Name: r.Datacenter, CredentialHash: hash(r.Credential), JoinTokenID: t.ID})
}

// checkCaller verifies the credential, and refuses a copy of a running datacenter, whose progress would count for the original.
func (p *syncPlan) checkCaller(caller *Datacenter) error {
	r := p.request
	if caller.CredentialHash != hash(r.Credential) {
		return denied("the credential of datacenter %q is not valid: retire that datacenter, and then %s", r.Datacenter, rejoinAdvice)
	}
	for _, m := range liveServers(p.wan, r.Datacenter) {
		if id := m.Meta.ClusterID; id != "" && r.ClusterID != "" && id != r.ClusterID {
			return rpc.Errorf(rpc.Conflict, "another cluster is alive as datacenter %q, with the server %s", r.Datacenter, m.Name)
		}
	}
	return nil
}

// ensureToken returns the secret of the datacenter's replication token, and the token if it has to be created. Replication needs
// acl:write, which can grant any other permission, so a narrower policy would protect nothing.
func (d *Datacenter) ensureToken(tx *state.Tx) (secret string, created []aclstore.Token) {
	if t := aclstore.FindToken(tx, d.Accessor); t != nil {
		return t.SecretID, nil
	}
	t := aclstore.NewLocalToken(uuid.NewString(), "Enrollment: replication token of "+d.Name, aclstore.ManagementGrants())
	d.Accessor = t.AccessorID
	return t.SecretID, []aclstore.Token{t}
}

// serverNames returns this datacenter's Datacenter.Reserved, as far as it fits in a request.
func serverNames(tx *state.Tx) (names []string) {
	size := 0
	for h := range Hosts.Each(tx, "role", state.Key(RoleServer)) {
		for _, name := range slices.Concat([]string{h.Node, h.Address}, h.IPAddresses, h.DNSNames) {
			if size += len(name) + 5; name != "" && size <= maxRequestBytes*3/4 {
				names = distinct(names, []string{name})
			}
		}
	}
	return names
}

// Prove adds a server's certificate to a request whose Datacenter and Credential are set, with proof that the server has its key.
func (r *SyncRequest) Prove(cert, key string) (err error) {
	r.Certificate, r.Proof, err = prove(cert, key, r.proofMessage())
	return err
}

func (r *SyncRequest) proofMessage() []byte {
	return []byte("lictor federation\x00" + r.Datacenter + "\x00" + r.Credential)
}

// provesServer also accepts the former CAs, because the caller may have missed a rotation.
func (r *SyncRequest) provesServer(a *Authority) bool {
	trust := Trust{Roots: slices.Concat(a.Roots(), a.Chain)}
	return proven(r.Certificate, ServerName(r.Datacenter, a.Settings.Domain), trust, r.proofMessage(), r.Proof) != nil
}
