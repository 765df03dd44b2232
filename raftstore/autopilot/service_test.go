package autopilot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/raftstore"
)

func TestAutopilotConfiguration(t *testing.T) {
	n := open(t)
	defer n.Stop()
	s := &Service{Node: n}
	ctx, all := context.Background(), acl.AllowAll()
	get := func() Config {
		t.Helper()
		c, err := s.GetConfig(ctx, all, &state.ReadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	set := func(cmd SetConfig) bool {
		t.Helper()
		done, err := s.SetConfig(ctx, all, &cmd)
		if err != nil {
			t.Fatal(err)
		}
		return done
	}
	if diff := cmp.Diff(DefaultConfig(), get()); diff != "" {
		t.Error(diff)
	}
	first := DefaultConfig()
	first.MaxTrailingLogs = 9
	for range 2 { // the second one changes nothing
		if err := s.EnsureConfig(ctx, first); err != nil {
			t.Fatal(err)
		}
		first.MaxTrailingLogs = 10
	}
	was := get()
	if was.MaxTrailingLogs != 9 || was.CreateIndex == 0 || was.CreateIndex != was.ModifyIndex {
		t.Errorf("%+v", was)
	}
	if set(SetConfig{Config: first, CAS: true, Index: was.ModifyIndex - 1}) || set(SetConfig{Config: first, CAS: true}) {
		t.Error("CAS succeeded with the wrong index")
	}
	if !set(SetConfig{Config: first, CAS: true, Index: was.ModifyIndex}) {
		t.Error("not written")
	}
	if now := get(); now.MaxTrailingLogs != 10 || now.CreateIndex != was.CreateIndex || now.ModifyIndex <= was.ModifyIndex {
		t.Errorf("%+v", now)
	}
	first.LastContactThreshold = -1
	if _, err := s.SetConfig(ctx, all, &SetConfig{Config: first}); err == nil {
		t.Error("a negative duration is accepted")
	}
	if _, err := s.SetConfig(ctx, acl.DenyAll(), &SetConfig{}); err == nil {
		t.Error("the write succeeded without permission")
	}
}

func TestHealthThresholds(t *testing.T) {
	c := DefaultConfig()
	leader := raftstore.LogStats{LastTerm: 5, LastIndex: 1000}
	for name, x := range map[string]struct {
		stats raftstore.LogStats
		want  bool
	}{
		"the leader":     {leader, true},
		"close":          {raftstore.LogStats{LastContact: 200 * time.Millisecond, LastTerm: 5, LastIndex: 750}, true},
		"out of contact": {raftstore.LogStats{LastContact: 201 * time.Millisecond, LastTerm: 5, LastIndex: 1000}, false},
		"no contact yet": {raftstore.LogStats{LastContact: -1, LastTerm: 5, LastIndex: 1000}, false},
		"far behind":     {raftstore.LogStats{LastContact: 0, LastTerm: 5, LastIndex: 749}, false},
		"an old term":    {raftstore.LogStats{LastContact: 0, LastTerm: 4, LastIndex: 1000}, false},
		"ahead":          {raftstore.LogStats{LastContact: 0, LastTerm: 5, LastIndex: 1001}, true},
	} {
		if got := c.withinThresholds(x.stats, leader); got != x.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestFailureTolerance(t *testing.T) {
	for _, x := range []struct{ voters, healthy, want int }{{1, 1, 0}, {2, 2, 0}, {3, 3, 1}, {3, 2, 0}, {3, 1, 0}, {5, 5, 2}, {5, 4, 1}, {4, 4, 1}} {
		servers := []ServerState{{Role: RoleNonVoter, Healthy: true}}
		for i := range x.voters {
			servers = append(servers, ServerState{Role: RoleVoter, Healthy: i < x.healthy})
		}
		if f := summary(servers, "one"); f.FailureTolerance != x.want || f.Healthy != (x.voters == x.healthy) {
			t.Errorf("%+v: %+v", x, f)
		}
	}
}

func TestState(t *testing.T) {
	n := open(t)
	defer n.Stop()
	for _, id := range []string{"gone", "slow", "well"} {
		if err := n.AddNonVoter(t.Context(), id, "127.0.0.1:"+id); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.Apply(context.Background(), &catalog.Register{Node: "n-one", Address: "127.0.0.1", NodeMeta: map[string]string{"zone": "a"}}); err != nil {
		t.Fatal(err)
	}
	s := &Service{Node: n}
	s.Members = func() []raftstore.Member {
		return []raftstore.Member{{ID: "well", Name: "n-well", Status: "alive"}, {ID: "slow", Name: "n-slow", Status: "alive"},
			{ID: "one", Name: "n-one", Status: "alive", Version: "1.21.4"}, {ID: "new", Name: "n-new", Status: "alive"}, {ID: "old", Status: "left"}}
	}
	s.FetchStats = func(_ context.Context, m raftstore.Member) (raftstore.LogStats, error) {
		if m.ID == "well" {
			own := n.LogStats()
			own.LastContact = time.Millisecond
			return own, nil
		}
		return raftstore.LogStats{}, errors.New("no response")
	}
	poll := func() State {
		t.Helper()
		f, err := s.State(context.Background(), acl.AllowAll(), &struct{}{})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := poll()
	var got []string
	for _, x := range f.Servers {
		got = append(got, fmt.Sprintf("%s %q %s %s %v", x.ID, x.Name, x.Status, x.Role, x.Healthy))
	}
	want := []string{`gone "" none non-voter false`, `new "n-new" alive none false`, `one "n-one" alive leader true`,
		`slow "n-slow" alive non-voter false`, `well "n-well" alive non-voter true`}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	one := f.Servers[2]
	if f.Healthy || f.Leader != "one" || f.FailureTolerance != 0 || one.Meta["zone"] != "a" || one.LastTerm == 0 || one.LastIndex == 0 || one.Version != "1.21.4" {
		t.Errorf("%+v", f)
	}
	if again := poll(); again.Servers[2].StableSince != one.StableSince {
		t.Error("StableSince changed without a health change")
	}
	s.FetchStats = nil
	if later := poll(); !later.Servers[4].StableSince.After(f.Servers[4].StableSince) {
		t.Error("StableSince did not change with the health")
	}
	if _, err := s.State(context.Background(), acl.DenyAll(), &struct{}{}); err == nil {
		t.Error("the read succeeded without permission")
	}
}

func TestRunReportsUntilCanceled(t *testing.T) {
	n := open(t)
	defer n.Stop()
	s := &Service{Node: n, Members: func() []raftstore.Member { return []raftstore.Member{{ID: "one", Name: "n-one", Status: "alive"}} }}
	ctx, cancel := context.WithCancel(context.Background())
	seen := 0
	s.Run(ctx, time.Millisecond, func(f State) {
		if !f.Healthy || len(f.Servers) != 1 {
			t.Errorf("%+v", f)
		}
		if seen++; seen == 3 {
			cancel()
		}
	})
	if seen < 3 {
		t.Errorf("reported %d times", seen)
	}
}

// NewSchema is set by the external test package, because package schema imports this one.
var NewSchema func() *raftstore.Schema

// open starts a single in-memory server and waits until it is the leader.
func open(t *testing.T) *raftstore.Node {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	elected := make(chan bool, 1)
	n, err := raftstore.Open(raftstore.Config{
		ID: "one", Schema: NewSchema(), Listener: l, Advertise: l.Addr(), Bootstrap: true,
		Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger(),
		Dial: func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed },
		Lead: func(_ context.Context, ready func()) { ready(); elected <- true },
	})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-elected:
	case <-time.After(10 * time.Second):
		t.Fatal("no leader")
	}
	return n
}
