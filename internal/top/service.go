package top

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/fanout"
	"lictor/internal/rpc"
)

// Method returns the heaviest callers of all servers. Any server answers it, so that it works without a leader.
var Method = rpc.Method[Query, Report]{Name: "Operator.Top", AnyServer: true, Idempotent: true, Stateless: true, ReadOnly: true,
	Barrier: rpc.BriefBarrier, Class: rpc.ClassOperator, Feature: "lictor top"}

// Limits on the rows of each table.
const (
	DefaultLimit  = 10
	MaxLimit      = 100
	maxServerRows = 500 // from one server, before they are added up
)

// serverTimeout limits the wait for another server.
const serverTimeout = 2 * time.Second

// A Service serves Method.
type Service struct {
	Meter  *Meter
	Queues Queues
	// Peers returns the other servers of the datacenter.
	Peers func() []Peer
	// NodeName returns the name of the agent at an address, or "". It is for agents that do not send their name.
	NodeName func(address string) string
}

// A Peer is another server.
type Peer struct {
	Name string
	// Call sends Method to this server with the caller's token, so that each server applies the ACLs itself.
	Call func(ctx context.Context, token string, q *Query) (Report, error)
}

// Top serves Method. It needs operator:read.
func (s *Service) Top(ctx context.Context, az acl.Authorizer, q *Query) (Report, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Report{}, err
	}
	by := sortOrders[cmp.Or(q.Sort, "requests")]
	if by == nil {
		return Report{}, rpc.Errorf(rpc.Invalid, "invalid sort %.40q: must be requests, writes, bytes or blocking", q.Sort)
	}
	if q.Limit < 0 || q.Limit > MaxLimit {
		return Report{}, rpc.Errorf(rpc.Invalid, "invalid limit %d: must be between 1 and %d", q.Limit, MaxLimit)
	}
	all := s.visible(az)
	if q.Local {
		return all.report(by, maxServerRows), nil
	}
	servers := append(s.addPeers(ctx, q.Sort, all), Server{Name: s.Meter.node})
	slices.SortFunc(servers, func(a, b Server) int { return strings.Compare(a.Name, b.Name) })
	report := all.report(by, cmp.Or(q.Limit, DefaultLimit))
	report.Servers = servers
	return report, nil
}

// addPeers queries the other servers in parallel, and adds their rows to all.
func (s *Service) addPeers(ctx context.Context, sort string, all *sums) []Server {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	token := rpc.OriginOf(ctx).Token
	peers := s.Peers()
	reports, errs := fanout.Call(peers, func(p Peer) (Report, error) { return p.Call(ctx, token, &Query{Sort: sort, Local: true}) })
	servers := make([]Server, len(peers))
	for i, err := range errs {
		servers[i].Name = peers[i].Name
		switch {
		case err == nil:
			all.addReport(&reports[i])
		case errors.Is(err, context.DeadlineExceeded):
			servers[i].Error = "no response within " + serverTimeout.String()
		case rpc.CodeOf(err) == rpc.NotImplemented:
			servers[i].Error = "the server runs a release that does not count requests: upgrade it"
		default:
			servers[i].Error = err.Error()
		}
	}
	return servers
}

// visible returns this server's counts, with the names that az may not read added up as Hidden.
func (s *Service) visible(az acl.Authorizer) *sums {
	counted := s.Meter.read()
	shown := &sums{total: counted.total}
	shown.queued, shown.totalQueued = s.visibleBacklogs(az)
	for d, rows := range counted.rows {
		for _, r := range rows {
			if d == agents {
				r.Name = cmp.Or(s.NodeName(r.Name), r.Name)
			}
			if !mayRead(az, d, r.Name) {
				r.Name, r.Description = Hidden, ""
			}
			shown.add(d, *r)
		}
	}
	return shown
}

func mayRead(az acl.Authorizer, dimension int, name string) bool {
	switch dimension {
	case tokens:
		return name == Unknown || name == Anonymous || name == cmp.Or(az.Accessor(), aclstore.AnonymousID) || az.Allow(acl.ACL, "", acl.Read)
	case agents:
		return az.Allow(acl.Node, name, acl.Read)
	case keyPrefixes:
		return az.Allow(acl.Key, name, acl.Read)
	case services:
		return az.Allow(acl.Service, name, acl.Read)
	}
	return true
}
