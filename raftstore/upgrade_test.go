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
	{Version: "0.1.0"},
	{Version: "0.2.0", Explicit: []Feature{{"manual", "Manual"}}, Automatic: []Feature{{"auto2", "Auto 2"}}},
	{Version: "0.3.0", Automatic: []Feature{{"auto3", "Auto 3"}}, Finalizable: true},
	{Version: "0.4.0", Explicit: []Feature{{"manual4", "Manual 4"}}, Automatic: []Feature{{"auto4", "Auto 4"}}, Finalizable: true},
	{Version: "0.5.0"},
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
		gate := &FeatureGate{Node: u.leader.Node, Releases: testReleases[:3], ReleaseOf: u.releaseOf}
		u.leader.service.Features = gate
		u.UpgradeService = &UpgradeService{Gate: gate, Members: u.members, Probe: u.probe, Unrecorded: func(*state.Tx) []string { return nil }}
		if upgraded {
			_, err := u.leader.Apply(t.Context(), &NameCluster{ID: "id"})
			u.expectError(err, "")
		}
		test(u)
	})
}

func (u *upgradeTest) releaseOf(id string) string {
	if u.release[id] <= 1 {
		return ""
	}
	return testReleases[u.release[id]-1].Version
}

// upgradeAll moves every server to release 4.
func (u *upgradeTest) upgradeAll() {
	u.Gate.Releases, u.release = testReleases[:4], map[string]int{"a": 4, "b": 4, "c": 4}
}

// expectRequiredReleases checks the features whose rows stop an older server.
func (u *upgradeTest) expectRequiredReleases(want ...string) {
	u.t.Helper()
	var got []string
	for r := range RequiredReleases.All(u.leader.DB().Read().Unwatched()) {
		got = append(got, r.Feature)
	}
	if !slices.Equal(got, want) {
		u.t.Fatalf("got required releases for %v, want %v", got, want)
	}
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
		u.expectStatus("finalized=false oldest=0.1.0 used=[] pending=[auto2 auto3]")
		u.expectRequire("manual", "")
		u.expectRequire("auto3", "until the upgrade is finalized")
		u.expectStatus("finalized=false oldest=0.2.0 used=[{manual 0.2.0}] pending=[auto2 auto3]")
		u.expectFinalize("")
		u.expectFinalize("")
		u.expectRequire("auto3", "")
		u.expectStatus("finalized=true oldest=0.3.0 used=[{auto3 0.3.0} {manual 0.2.0}] pending=[]")
		u.release["late"] = 2
		u.expectError(u.Gate.Check("late"), "does not support")

		// The next release needs its own finalization, and keeps the features of this one.
		u.upgradeAll()
		u.expectRequire("auto2", "")
		u.expectRequire("auto4", "until the upgrade is finalized")
		u.expectStatus("finalized=false oldest=0.3.0 used=[{auto2 0.2.0} {auto3 0.3.0} {manual 0.2.0}] pending=[auto4]")
		u.expectRequiredReleases()
		u.release["late"] = 3
		u.expectError(u.Gate.Check("late"), "")
		u.expectFinalize("release of server late is 0.3.0")
		delete(u.release, "late")
		u.expectFinalize("")
		u.expectRequire("auto4", "")
		u.expectRequiredReleases("auto4", "v0.4.0")
		u.release["late"] = 3
		u.expectError(u.Gate.Check("late"), "does not support")
	})
}

func TestReleaseWithoutReplicatedChangesNeedsNoFinalization(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		u.upgradeAll()
		u.expectFinalize("")
		u.Gate.Releases, u.release = testReleases, map[string]int{"a": 5, "b": 5, "c": 5}
		u.expectStatus("finalized=true oldest=0.4.0 used=[] pending=[]")
		u.expectFinalize("")
		u.expectRequiredReleases("v0.4.0")
		u.release["late"] = 4
		u.expectError(u.Gate.Check("late"), "")
	})
}

func TestReleaseWithoutReplicatedChangesFinalizesAnEarlierOne(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		runUpgrade(t, upgraded, func(u *upgradeTest) {
			u.Gate.Releases, u.release = testReleases, map[string]int{"a": 5, "b": 5, "c": 3}
			u.expectFinalize("upgrade to 0.4.0: the release of server c is 0.3.0")
			u.release["c"] = 4
			u.expectError(u.FinalizeNewCluster(u.t.Context()), "")
			if upgraded {
				u.expectStatus("finalized=false oldest=0.1.0 used=[] pending=[auto2 auto3 auto4]")
				u.expectFinalize("")
			}
			u.expectStatus("finalized=true oldest=0.4.0 used=[] pending=[]")
			u.expectRequiredReleases("v0.4.0")
		})
	}
}

func TestExplicitFeatureStopsOlderReleasesWithoutFinalizing(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		u.upgradeAll()
		u.release["c"] = 3
		u.expectRequire("manual4", "does not support manual4")
		if u.Gate.PeersSupport("manual4") || !u.Gate.PeersSupport("manual") {
			u.t.Error("PeersSupport ignores the oldest peer")
		}
		u.release["c"] = 4
		u.expectRequire("manual4", "")
		u.expectRequiredReleases("manual4")
		s, err := u.Status(u.t.Context(), acl.AllowAll(), nil)
		u.expectError(err, "")
		if s.Finalized || s.OldestRelease != "0.4.0" || s.Titles["manual4"] != "Manual 4" || s.Titles["auto2"] != "Auto 2" {
			u.t.Errorf("got %+v", s)
		}
	})
}

func TestDataOfLaterReleaseCannotBeDecoded(t *testing.T) {
	later := &RequireRelease{Feature: "v99.0.0", Release: "99.0.0"}
	const want = "the data needs Lictor 99.0.0 or later"

	codec := NewCodec([]Command{{ID: 1, New: func() state.Command { return new(RequireRelease) }}})
	entry, err := codec.Encode(later)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := codec.Decode(entry); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("log entry: got %v, want %q", err, want)
	}

	db, err := state.Open(RequiredReleases)
	if err != nil {
		t.Fatal(err)
	}
	tx := db.Write(1)
	RequiredReleases.Insert(tx, later)
	tx.Commit()
	var snapshot bytes.Buffer
	if _, err := db.Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := db.Restore(&snapshot); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("snapshot: got %v, want %q", err, want)
	}
}

func TestNewClusterIsFinalizedForItsOldestServer(t *testing.T) {
	runUpgrade(t, false, func(u *upgradeTest) {
		u.upgradeAll()
		u.release["c"] = 3
		u.expectError(u.FinalizeNewCluster(u.t.Context()), "")
		u.expectStatus("finalized=false oldest=0.3.0 used=[] pending=[auto4]")
	})
}

func TestAutomaticFeatureInUseNeedsNoFinalization(t *testing.T) {
	runUpgrade(t, true, func(u *upgradeTest) {
		_, err := u.leader.Apply(u.t.Context(), &RequireFeature{"auto2"}) // as release 2 did
		u.expectError(err, "")
		u.expectRequire("auto2", "")
		u.expectStatus("finalized=false oldest=0.2.0 used=[{auto2 0.2.0}] pending=[auto3]")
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
		if want := []string{"c=unknown", "a=0.4.0", "b=0.2.0", "joining=0.1.0"}; !slices.Equal(got, want) {
			u.t.Errorf("got %v, want %v", got, want)
		}
		u.expectFinalize("status of server c is unknown")
		u.release["c"] = 3
		u.expectFinalize("release of server b is 0.2.0")
		u.release["b"] = 3
		u.expectFinalize("release of server joining is 0.1.0")
		u.failed = "b"
		u.expectFinalize("status of server b is failed")
		u.expectStatus("finalized=false oldest=0.1.0 used=[] pending=[auto2 auto3]")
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
		u.expectStatus("finalized=false oldest=0.1.0 used=[] pending=[auto2 auto3]")
		u.release["c"] = 3
		u.expectError(u.FinalizeNewCluster(u.t.Context()), "")
		u.expectStatus("finalized=true oldest=0.3.0 used=[] pending=[]")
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
		u.expectStatus("finalized=false oldest=0.1.0 used=[] pending=[auto2 auto3]")
		u.expectFinalize("")
		between := save()
		u.upgradeAll()
		u.expectFinalize("")
		after := save()
		delete(u.release, "c") // a peer that gossip has forgotten does not block a restore
		for _, archive := range [][]byte{before, between, after} {
			restore(archive)
			u.expectStatus("finalized=true oldest=0.4.0 used=[] pending=[]")
			u.expectRequiredReleases("v0.4.0")
		}
	})
}
