package raftstore

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestDegradedCandidateGetsNoVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reachable atomic.Pointer[map[string]*Node]
		reachable.Store(&map[string]*Node{})
		c := newCluster(t, func(conf *Config) {
			conf.SendProbe = func(_ context.Context, id, _ string, _ *ProbeRequest) (ProbeReport, error) {
				if n := (*reachable.Load())[id]; n != nil {
					return n.probeReport(), nil
				}
				return ProbeReport{}, errUnreachable
			}
		}, "a", "b", "c")
		leader := c.awaitLeader()
		voter := c.other(leader.ID)
		candidate := c.other(leader.ID, voter.ID)

		// Raft rejects these requests for their term, so they change nothing. Only the monitor's refusal is an error.
		expect := func(situation string, refused bool, nodes ...*Node) {
			byID := map[string]*Node{}
			for _, n := range nodes {
				byID[n.ID] = n
			}
			reachable.Store(&byID)
			time.Sleep(3 * probeStreak * probeInterval)
			to, header, network := raft.ServerID(voter.ID), candidate.trans.header(), candidate.trans.NetworkTransport
			for kind, err := range map[string]error{
				"pre-vote": network.RequestPreVote(to, "", &raft.RequestPreVoteRequest{RPCHeader: header}, &raft.RequestPreVoteResponse{}),
				"vote":     network.RequestVote(to, "", &raft.RequestVoteRequest{RPCHeader: header}, &raft.RequestVoteResponse{}),
			} {
				if (err != nil) != refused || (refused && err.Error() != errDegraded.Error()) {
					t.Errorf("%s: %s: got error %v", situation, kind, err)
				}
			}
			transfer := &raft.RequestVoteRequest{RPCHeader: header, LeadershipTransfer: true}
			if err := network.RequestVote(to, "", transfer, &raft.RequestVoteResponse{}); err != nil {
				t.Errorf("%s: leadership transfer: %v", situation, err)
			}
		}
		expect("the candidate is degraded", true, leader.Node, voter.Node)
		expect("no healthy quorum remains", false, voter.Node)
		expect("the quorum is back", true, leader.Node, voter.Node)
		expect("the candidate has recovered", false, leader.Node, voter.Node, candidate.Node)
	})
}
