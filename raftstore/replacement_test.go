package raftstore

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestLoadThatFollowsLeadershipCausesOneElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes atomic.Pointer[map[string]*Node]
		var loaded atomic.Bool
		var blocked atomic.Value // the ID of a server whose port drops packets
		nodes.Store(&map[string]*Node{})
		c := newCluster(t, func(conf *Config) {
			conf.SendProbe = func(_ context.Context, id, _ string, _ *ProbeRequest) (ProbeReport, error) {
				n := (*nodes.Load())[id]
				if n == nil || blocked.Load() == id || (loaded.Load() && n.raft.State() == raft.Leader) {
					return ProbeReport{}, context.DeadlineExceeded
				}
				return n.probeReport(), nil
			}
			dial := conf.Dial
			conf.Dial = func(ctx context.Context, id, address string) (net.Conn, error) {
				if blocked.Load() == id {
					return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
				}
				return dial(ctx, id, address)
			}
		}, "a", "b", "c")
		nodes.Store(&map[string]*Node{"a": c.server("a").Node, "b": c.server("b").Node, "c": c.server("c").Node})
		term := c.awaitLeader().raft.CurrentTerm()
		for _, load := range []bool{true, false, true, false} {
			loaded.Store(load)
			time.Sleep(45 * time.Second)
		}
		leader := c.awaitLeader()
		if elections := leader.raft.CurrentTerm() - term; elections != 1 {
			t.Errorf("%d elections, want 1", elections)
		}
		blocked.Store(leader.ID)
		if time.Sleep(30 * time.Second); c.awaitLeader().ID == leader.ID {
			t.Error("an unreachable leader was treated as a busy one")
		}
	})
}

func TestOverloadHoldEnds(t *testing.T) {
	recovered := peerView{"a": {prompt: probeStreak}}
	for name, c := range map[string]struct {
		view      peerView
		gap       time.Duration // without failed probes, between the two slow leaders
		suspected bool          // afterwards
		want      []bool        // whether the hold applies after 0, 5, 30 and 61 minutes
	}{
		"constant load":             {recovered, 0, true, []bool{true, true, true, false}},
		"the load ends":             {recovered, 0, false, []bool{true, true, false, false}},
		"the old leader stays slow": {nil, 0, true, make([]bool, 4)},
		"separate faults":           {recovered, stableLeaderTime, true, make([]bool, 4)},
	} {
		start := time.Unix(0, 0)
		h := overloadHold{replaced: "a", suspected: start}
		h.observe(start.Add(c.gap), false)
		var got []bool
		for _, minutes := range []int{0, 5, 30, 61} {
			now := start.Add(c.gap + time.Duration(minutes)*time.Minute)
			h.observe(now, c.suspected)
			h.detect(now, c.view)
			got = append(got, h.active(now))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestElectionLogsTheCauseThatStartedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged atomic.Value
		record := func(_ []string, a slog.Attr) slog.Attr {
			if cause, ok := strings.CutSuffix(a.Value.String(), ": starting an election"); ok {
				logged.CompareAndSwap(nil, cause)
			}
			return a
		}
		log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: record}))
		c := newCluster(t, func(conf *Config) { conf.Log = log }, "a", "b", "c")
		old := c.awaitLeader().ID
		time.Sleep(5 * time.Second)
		voter := c.other(old)
		leader, _ := voter.failover.currentLeader()
		voter.monitor.last.Store(&probeRound{replaceTerm: leader.term})
		c.other(old, voter.ID).failover.campaign(leader, failsProbes) // its own probes have passed again meanwhile
		if got := logged.Load(); got != "leader is slow or unreachable" {
			t.Errorf("logged %v", got)
		}
	})
}
