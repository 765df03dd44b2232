package tokenresolver

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"lictor/agent/server"
	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// errPolicyUnknown is returned by a restarted server that cannot tell yet whether it must enforce its stored tokens.
var errPolicyUnknown = rpc.Errorf(rpc.NoLeader, "%s (this server has ACL tokens but omits acl.enabled, and has not reached the other servers "+
	"to learn whether they enforce ACLs; start them, or set acl.enabled to true or false)", state.ErrNoLeader)

// An inheritingServer decides whether a server that omits acl.enabled or acl.default_policy denies by default.
type inheritingServer struct {
	announced  *AnnouncedPolicy
	node       *raftstore.Node
	datacenter string
	primary    string                 // the datacenter that has the tokens, or "" if it is this one
	wanServers func() []gossip.Member // see Backend
	sawQuorum  atomic.Bool            // gossip has known most voters since the start
}

// denies reports whether the server enforces tokens with default deny. It does not if that would lock everybody out for good: if
// the cluster has no token, and no server that could create the first one is alive.
func (s *inheritingServer) denies() bool {
	if !s.announced.Denies() {
		return false
	}
	if s.node.Decide(raftstore.UseToken) != raftstore.Serve || aclstore.HasTokens(s.node.DB().ReadUnwatched()) {
		return true
	}
	return slices.ContainsFunc(*s.announced.servers.Load(), s.deniesWithoutTokens) || s.primaryMayHaveTokens()
}

// primaryMayHaveTokens reports whether this may be a secondary datacenter whose primary runs with ACLs. It may store no token itself,
// and must stay closed while its server that denies is down, or replaced and not yet in Raft.
func (s *inheritingServer) primaryMayHaveTokens() bool {
	if s.primary == "" {
		return s.otherDatacenterHasACLs() // this server may also omit primary_datacenter
	}
	ranWithACLs := aclstore.Tokens.Get(s.node.DB().ReadUnwatched(), aclstore.AnonymousID) != nil // the first leader with ACLs creates it
	if ranWithACLs {
		return true // gossip does not show that a server of the primary inherits its ACLs
	}
	servers := slices.DeleteFunc(s.wanServers(), func(m gossip.Member) bool {
		return m.Meta.Datacenter != s.primary || m.Status == gossip.StatusLeft
	})
	return len(servers) == 0 || slices.ContainsFunc(servers, func(m gossip.Member) bool { return m.Meta.ACLs != "0" })
}

func (s *inheritingServer) otherDatacenterHasACLs() bool {
	return slices.ContainsFunc(s.wanServers(), func(m gossip.Member) bool {
		return m.Meta.Datacenter != s.datacenter && m.Status != gossip.StatusLeft && m.Meta.ACLs != "0"
	})
}

// deniesWithoutTokens reports whether the policy of m applies before this datacenter has a token. Gossip alone does not prove that
// m is one of its servers, because the leader may be unable to reach it.
func (s *inheritingServer) deniesWithoutTokens(m gossip.Member) bool {
	applies := server.CanBootstrapACLs(m) || (s.primary != "" && announcesDeny(m))
	if !applies {
		return false
	}
	peers, _, _ := s.node.Servers() // empty after an error
	return slices.ContainsFunc(peers, func(peer raftstore.Server) bool { return peer.ID == m.Meta.ID })
}

// undecided reports whether the server has tokens, but has seen too few servers since its start to know that none denies by default.
func (s *inheritingServer) undecided() bool {
	if s.sawQuorum.Load() {
		return false
	}
	peers, _, _ := s.node.Servers() // empty after an error
	var voters, known int
	for _, peer := range peers {
		if peer.Voter {
			voters++
			if s.announced.knows(peer.ID) {
				known++
			}
		}
	}
	if 2*known > voters {
		s.sawQuorum.Store(true)
		return false
	}
	return aclstore.HasTokens(s.node.DB().ReadUnwatched())
}

// open reports whether a server that omits acl.enabled allows everything. Gossip may find a server between the two calls.
func (s *inheritingServer) open() bool { return !s.undecided() && !s.denies() }

// resolver returns the token resolver of a server that omits acl.enabled. It calls newEnforcing at most once, when it first needs it.
func (s *inheritingServer) resolver(newEnforcing func() *serverResolver) server.ResolveFunc {
	enforcing := sync.OnceValue(newEnforcing)
	var allowed acl.Authorizer = allowedWhileOpen{acl.AllowAll(), s}
	return func(ctx context.Context, token string) (acl.Authorizer, error) {
		if s.undecided() {
			if err := s.announced.awaitServer(ctx); err != nil {
				return nil, err
			}
		}
		switch undecided := s.undecided(); {
		case s.denies():
			return enforcing().Resolve(ctx, token)
		case undecided:
			return nil, errPolicyUnknown
		}
		return allowed, nil
	}
}

// allowedWhileOpen allows everything. It can become outdated, because a read may wait for the very log entries that bring the tokens.
type allowedWhileOpen struct {
	acl.Authorizer
	server *inheritingServer
}

var _ acl.Revocable = allowedWhileOpen{}

// Fresh implements acl.Revocable.
func (a allowedWhileOpen) Fresh() bool { return a.server.open() }

// Ended implements acl.Revocable. A waiter needs no signal, because it calls Fresh before it returns a new result.
func (allowedWhileOpen) Ended() <-chan struct{} { return nil }
