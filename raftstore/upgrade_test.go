package raftstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

var testReleases = Releases{
	{Version: "1"},
	{Version: "2", Explicit: []string{"manual"}, Automatic: []string{"auto2"}},
	{Version: "3", Automatic: []string{"auto3"}, Finalizable: true},
	{Version: "4", Automatic: []string{"auto4"}, Finalizable: true},
}

// An upgradeTest is a cluster of the servers a, b and c, with a fake gossip pool.
type upgradeTest struct {
	*UpgradeService
	t       *testing.T
	leader  *testServer
	release map[string]int // number of testReleases that each server has
	failed  string         // in gossip
	killed  string         // but still alive in gossip
}

// runUpgrade runs a test on a cluster of release 3. If upgraded is set, the cluster has existed before.
func runUpgrade(t *testing.T, upgraded bool, test func(u *upgradeTest)) {
	synctest.Test(t, func(t *testing.T) {
		u := &upgradeTest{t: t, leader: newCluster(t, nil, "a", "b", "c").awaitLeader(), release: map[string]int{"a": 3, "b": 3, "c": 3}}
		gate := &FeatureGate{Node: u.leader.Node, Releases: testReleases[:3],
			Advertised: func(id string) []string { return testReleases[:u.release[id]].Features() }}
		u.leader.service.Features = gate
		u.UpgradeService = &UpgradeService{Gate: gate, Members: u.members, Probe: u.probe, Unrecorded: func(*state.Tx) []UsedFeature { return nil }}
		if upgraded {
			_, err := u.leader.Apply(t.Context(), &NameCluster{ID: "id"})
			u.expectError(err, "")
		}
		test(u)
	})
}

func (u *upgradeTest) members() (all []Member) {
	for id := range u.release {
		all = append(all, Member{ID: id, Name: id, Status: map[bool]string{false: "alive", true: "failed"}[id == u.failed]})
	}
	return all
}

func (u *upgradeTest) probe(_ context.Context, t rpc.Target) error {
	if t.ID == u.killed {
		return errors.New("connection refused")
	}
	return nil
}

// expectError checks that err contains want, or is nil if want is empty.
func (u *upgradeTest) expectError(err error, want string) {
	u.t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		u.t.Fatalf("got error %v, want %q", err, want)
	}
}

func (u *upgradeTest) expectRequire(feature, want string) {
	u.t.Helper()
	u.expectError(u.Gate.Supported(feature), want)
	u.expectError(u.Gate.Require(u.t.Context(), feature), want)
}

func (u *upgradeTest) expectFinalize(want string) {
	u.t.Helper()
	_, err := u.Finalize(u.t.Context(), acl.AllowAll(), nil)
	u.expectError(err, want)
}

func (u *upgradeTest) expectStatus(want string) {
	u.t.Helper()
	s, err := u.Status(u.t.Context(), acl.AllowAll(), nil)
	u.expectError(err, "")
	if got := fmt.Sprintf("finalized=%t oldest=%s used=%v pending=%v", s.Finalized, s.OldestRelease, s.Features, s.Pending); got != want {
		u.t.Fatalf("got %s, want %s", got, want)
	}
}

func TestAutomaticFeaturesWaitForFinalization(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		u.expectError(u.FinalizeNewCluster(u.t.Context()), "")
		u.expectRequire("auto2", "until the upgrade is finalized")
		u.expectStatus("finalized=false oldest=1 used=[] pending=[auto2 auto3]")
		u.expectRequire("manual", "")
		u.expectRequire("auto3", "until the upgrade is finalized")
		u.expectStatus("finalized=false oldest=2 used=[{manual 2}] pending=[auto2 auto3]")
		u.expectFinalize("")
		u.expectFinalize("")
		u.expectRequire("auto3", "")
		u.expectStatus("finalized=true oldest=3 used=[{auto3 3} {manual 2}] pending=[]")
		u.release["late"] = 2
		u.expectError(u.Gate.Check("late"), "does not support")

		// The next release needs its own finalization, and keeps the features of this one.
		u.Gate.Releases, u.release = testReleases, map[string]int{"a": 4, "b": 4, "c": 4}
		u.expectRequire("auto2", "")
		u.expectRequire("auto4", "until the upgrade is finalized")
		u.expectStatus("finalized=false oldest=3 used=[{auto2 2} {auto3 3} {manual 2}] pending=[auto4]")
		u.expectFinalize("")
		u.expectRequire("auto4", "")
	})
}

func TestAutomaticFeatureInUseNeedsNoFinalization(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		_, err := u.leader.Apply(u.t.Context(), &RequireFeature{"auto2"}) // as release 2 did
		u.expectError(err, "")
		u.expectRequire("auto2", "")
		u.expectStatus("finalized=false oldest=2 used=[{auto2 2}] pending=[auto3]")
	})
}

func TestFinalizationNeedsEveryServer(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		u.release = map[string]int{"a": 4, "b": 2, "joining": 1}
		s, err := u.Status(u.t.Context(), acl.AllowAll(), nil)
		u.expectError(err, "")
		var got []string
		for _, server := range s.Servers {
			got = append(got, server.ID+"="+server.Release)
		}
		if want := []string{"c=unknown", "a=4", "b=2", "joining=1"}; !slices.Equal(got, want) {
			u.t.Errorf("got %v, want %v", got, want)
		}
		u.expectFinalize("status of server c is unknown")
		u.release["c"] = 3
		u.expectFinalize("release of server b is 2")
		u.release["b"] = 3
		u.expectFinalize("release of server joining is 1")
		u.failed = "b"
		u.expectFinalize("status of server b is failed")
		u.expectStatus("finalized=false oldest=1 used=[] pending=[auto2 auto3]")
		u.failed, u.killed = "joining", map[bool]string{false: "a", true: "b"}[u.leader.ID == "a"]
		u.expectFinalize("server " + u.killed + " does not respond (connection refused)")
		u.killed = ""
		u.expectFinalize("")
	})
}

func TestNewClusterIsFinalizedWithoutOlderServers(t *testing.T) {
	runUpgrade(t, false, func(u *upgradeTest) {
		u.release["c"] = 2
		u.expectError(u.FinalizeNewCluster(u.t.Context()), "")
		u.expectStatus("finalized=false oldest=1 used=[] pending=[auto2 auto3]")
		u.release["c"] = 3
		u.expectError(u.FinalizeNewCluster(u.t.Context()), "")
		u.expectStatus("finalized=true oldest=3 used=[] pending=[]")
	})
}

func TestRestoreKeepsFinalization(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		save := func() []byte {
			var archive bytes.Buffer
			u.expectError(u.leader.service.Save(u.t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}), "")
			return archive.Bytes()
		}
		restore := func(archive []byte) {
			_, err := u.leader.service.Restore(u.t.Context(), acl.AllowAll(), bytes.NewReader(archive))
			u.expectError(err, "")
		}
		before := save()
		restore(before)
		u.expectStatus("finalized=false oldest=1 used=[] pending=[auto2 auto3]")
		u.expectFinalize("")
		after := save()
		delete(u.release, "c") // a peer that gossip has forgotten does not block a restore
		for _, archive := range [][]byte{before, after} {
			restore(archive)
			u.expectStatus("finalized=true oldest=3 used=[] pending=[]")
		}
	})
}
