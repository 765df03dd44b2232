package raftstore

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"lictor/internal/rpc"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
)

// A re-elected leader serves reads only after it has caught up in its new term, even if the leader tasks of its previous term are
// slow to stop.
func TestReelectedLeaderCatchesUp(t *testing.T) {
	tier.Slow(t)
	release := make(chan struct{})
	first := make(chan struct{}, 10)
	a := open(t, func(c *Config) {
		lead := c.Lead
		began := false
		c.Lead = func(ctx context.Context, ready func()) {
			if !began {
				began = true
				lead(ctx, ready)
				first <- struct{}{}
				<-ctx.Done()
				<-release // a slow leader task
			}
		}
	})
	defer a.Stop()
	defer close(release)
	<-first
	b := addFollower(t, a, "two")
	defer b.Stop()
	put(t, a, "k", "1")
	move := func(from, to *Node) {
		if err := from.Transfer(t.Context(), Peer{ID: to.ID}); err != nil {
			t.Fatal(err)
		}
		for to.raft.State() != raft.Leader {
			time.Sleep(time.Millisecond)
		}
	}
	move(a, b)
	for !b.IsLeader() {
		time.Sleep(time.Millisecond)
	}
	put(t, b, "k", "2")
	if a.IsLeader() {
		t.Error("a follower counts as the leader while its leader tasks stop")
	}
	move(b, a)
	meta, err := a.ReadBarrier(t.Context(), state.ReadOptions{})
	if err == nil {
		t.Errorf("served a read (%v) before catching up in the new term", meta)
	}
}

// addFollower starts a server and adds it to a's cluster as a voter.
func addFollower(t testing.TB, a *Node, id string, change ...func(*Config)) *Node {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	mux := rpc.NewMux(l, id, slog.New(slog.DiscardHandler), rpc.Limits{})
	t.Cleanup(func() { mux.Close() })
	c := Config{Schema: NewSchema(nil), ID: id, Dir: t.TempDir(), Listener: mux.Protocol(rpc.ProtocolRaft), Advertise: l.Addr(), Dial: a.Dial,
		SegmentSize: 1 << 20, Log: a.Log, RaftLog: a.RaftLog}
	for _, f := range change {
		f(&c)
	}
	mux.Serve()
	n, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(l.Addr().String()), 0, 10*time.Second).Error(); err != nil {
		t.Fatal(err)
	}
	return n
}
