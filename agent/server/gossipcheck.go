package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/foundation/fanout"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

const (
	// remotePingTimeout limits the RPC in which another voter pings members.
	remotePingTimeout = 4 * time.Second
	// stepDownInterval separates the attempts of a leader without gossip to step down. Each one delays writes.
	stepDownInterval = 15 * time.Second
)

// otherVoters returns the members that are Raft voters, apart from this server.
func (rc *reconciler) otherVoters(members []gossip.Member) (voters []gossip.Member) {
	peers, _, _ := rc.node.Servers() // fails only at shutdown
	for _, m := range members {
		if m.Name != rc.nodeName && slices.ContainsFunc(peers, func(p raftstore.Server) bool { return p.Voter && p.ID == m.Meta.ID }) {
			voters = append(voters, m)
		}
	}
	return voters
}

// canJudgeMembers reports whether a failed ping says something about its target, given the members that have responded. If this
// leader reaches no other voter by gossip while they reach each other, the fault is its own, and it steps down.
func (rc *reconciler) canJudgeMembers(ctx context.Context, voters []gossip.Member, responding map[string]bool) bool {
	if len(voters) < 2 || slices.ContainsFunc(voters, func(m gossip.Member) bool { return responding[m.Name] }) {
		return true
	}
	reached, errs := fanout.Call(voters, func(m gossip.Member) (reached bool, err error) {
		ctx, cancel := context.WithTimeout(ctx, remotePingTimeout)
		defer cancel()
		err = rc.route.CallServer(ctx, router.TargetOf(m), gossip.PingServersMethod.Name, &rc.nodeName, &reached)
		return reached, err
	})
	if !slices.Contains(reached, true) {
		return slices.ContainsFunc(errs, isResponse)
	}
	if time.Since(rc.steppedDown) >= stepDownInterval {
		rc.steppedDown = time.Now()
		rc.log.Warn("gossip works between the other servers but not with this one: giving up leadership; check the firewall for the LAN gossip port")
		if err := rc.node.StepDown(ctx); err != nil && ctx.Err() == nil {
			rc.log.Warn("failed to transfer leadership", "error", err)
		}
	}
	return false
}

// isResponse reports whether the server has responded to an RPC, which includes a refusal.
func isResponse(err error) bool {
	var broken *rpc.ConnError
	return !router.IsCanceled(err) && !errors.As(err, &broken)
}
