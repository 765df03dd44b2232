package server

import (
	"cmp"
	"context"

	"lictor/agent/router"
	"lictor/internal/foundation/fanout"
	"lictor/internal/quota/manager"
	"lictor/internal/rpc"
	"lictor/internal/top"
	"lictor/raftstore"
)

// peerReports collects the statistics that each server of the datacenter keeps for itself.
type peerReports struct {
	node      *raftstore.Node
	route     *router.Router
	directory *directory
}

// topPeers returns the other servers in the Raft configuration, even if they have failed, and those that have yet to join it.
func (r peerReports) topPeers() (peers []top.Peer) {
	targets := map[string]rpc.Target{}
	members, _, _ := r.node.Servers() // gossip alone must do if this fails
	for _, m := range members {
		targets[m.ID] = rpc.Target{ID: m.ID, Address: m.Address}
	}
	for _, t := range r.route.Servers.All() {
		targets[t.ID] = t
	}
	delete(targets, r.node.ID)
	for id, t := range targets {
		call := func(ctx context.Context, token string, q *top.Query) (report top.Report, err error) {
			body, err := rpc.Append(nil, q)
			if err == nil {
				body, err = r.route.Pool.Call(ctx, t, rpc.Header{Token: token, Direct: true}, top.Method.Name, body)
			}
			if err == nil {
				err = rpc.Decode(body, &report)
			}
			return report, err
		}
		peers = append(peers, top.Peer{Name: cmp.Or(r.directory.nameOf(id), id), Call: call})
	}
	return peers
}

// peerQuotas implements manager.Config.Peers.
func (r peerReports) peerQuotas(ctx context.Context) (lists []manager.List) {
	peers, _, _ := r.node.Servers() // an error leaves only this server's counts
	var others []rpc.Target
	for _, p := range peers {
		if p.ID != r.node.ID {
			others = append(others, rpc.Target{ID: p.ID, Address: p.Address})
		}
	}
	replies, errs := fanout.Call(others, func(t rpc.Target) (list manager.List, err error) {
		err = r.route.CallServer(ctx, t, manager.LocalMethod.Name, &struct{}{}, &list)
		return list, err
	})
	for i, err := range errs {
		if err == nil {
			lists = append(lists, replies[i])
		}
	}
	return lists
}
