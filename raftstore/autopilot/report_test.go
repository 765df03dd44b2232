package autopilot

import (
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
)

func TestZones(t *testing.T) {
	now, config := time.Now(), DefaultConfig()
	all := parseServers(now, "a leader alive healthy zone=1", "b voter alive healthy zone=1 since=2h", "c non-voter alive healthy zone=2", "d voter failed zone=2",
		"e voter alive healthy zone=3", "f non-voter alive zone=3", "g voter alive healthy", "h non-voter alive healthy replica zone=3")
	f := summary(all, "a")
	if got := f.OptimisticFailureTolerance(&config); len(f.Zones(&config)) != 0 || got != f.FailureTolerance || f.Types(&config)["c"] != TypeVoter {
		t.Errorf("without zones: %d, %v", got, f.Zones(&config))
	}
	config.RedundancyZoneTag = "zone"
	want := map[string]*Zone{"1": {[]string{"a", "b"}, []string{"a", "b"}, 1}, "2": {[]string{"c", "d"}, []string{"d"}, 0}, "3": {[]string{"e", "f"}, []string{"e"}, 0}}
	if diff := gocmp.Diff(want, f.Zones(&config)); diff != "" {
		t.Error(diff)
	}
	types := map[string]string{"a": TypeZoneVoter, "b": TypeZoneExtra, "c": TypeZoneStandby, "d": TypeZoneVoter, "e": TypeZoneVoter, "f": TypeZoneStandby,
		"g": TypeVoter, "h": TypeReadReplica}
	if diff := gocmp.Diff(types, f.Types(&config)); diff != "" {
		t.Error(diff)
	}
}

func TestOptimisticFailureTolerance(t *testing.T) {
	config := DefaultConfig()
	config.RedundancyZoneTag = "zone"
	for name, x := range map[string]struct {
		servers []string
		want    int
	}{
		"three zones of two": {[]string{"a leader alive healthy zone=1", "b voter alive healthy zone=2", "c voter alive healthy zone=3",
			"d non-voter alive healthy zone=1", "e non-voter alive healthy zone=2", "f non-voter alive healthy zone=3"}, 4},
		"an unhealthy standby": {[]string{"a leader alive healthy zone=1", "b voter alive healthy zone=2", "c voter alive healthy zone=3", "d non-voter alive zone=1"}, 1},
		"no quorum":            {[]string{"a leader alive healthy zone=1", "b voter failed zone=2", "c voter failed zone=3", "d non-voter alive healthy zone=1"}, 0},
	} {
		f := summary(parseServers(time.Now(), x.servers...), "a")
		if got := f.OptimisticFailureTolerance(&config); got != x.want {
			t.Errorf("%s: %d, want %d", name, got, x.want)
		}
	}
}

func TestUpgrade(t *testing.T) {
	old := "a leader alive healthy v=1.9, b voter alive healthy v=1.9, c voter alive healthy v=1.9, "
	for status, all := range map[string]string{
		"idle":                 "a leader alive healthy v=1.9, b voter alive healthy v=1.9",
		"await-new-voters":     old + "d non-voter alive healthy v=1.10",
		"promoting":            old + "d non-voter alive healthy v=1.10, e non-voter alive healthy v=1.10, f non-voter alive healthy v=1.10",
		"leader-transfer":      old + "d voter alive healthy v=1.10, e voter alive healthy v=1.10, f voter alive healthy v=1.10",
		"demoting":             "a voter alive healthy v=1.9, d leader alive healthy v=1.10, e voter alive healthy v=1.10, f voter alive healthy v=1.10",
		"await-new-servers":    "a voter alive healthy v=1.9, d leader alive healthy v=1.10, e voter alive healthy v=1.10",
		"await-server-removal": "a non-voter alive healthy v=1.9, d leader alive healthy v=1.10, e voter alive healthy v=1.10",
	} {
		now, config := time.Now(), DefaultConfig()
		f := State{Servers: parseServers(now, strings.Split(all, ", ")...)}
		if u := f.Upgrade(&config, now); u != nil {
			t.Errorf("without a tag: %+v", u)
		}
		config.UpgradeVersionTag = "v"
		if u := f.Upgrade(&config, now); u.Status != status {
			t.Errorf("%+v, want %s", u, status)
		}
		config.DisableUpgradeMigration = true
		if u := f.Upgrade(&config, now); u.Status != "disabled" {
			t.Errorf("disabled: %+v", u)
		}
	}
}

func TestServersByVersion(t *testing.T) {
	now, config := time.Now(), DefaultConfig()
	config.UpgradeVersionTag, config.RedundancyZoneTag = "v", "zone"
	f := State{Servers: parseServers(now, "a leader alive healthy v=1.9 zone=1", "b non-voter alive healthy v=1.9", "c voter alive healthy v=1.10", "d non-voter alive healthy v=1.10 zone=1",
		"e non-voter alive healthy replica v=1.9", "f non-voter alive healthy replica v=1.10")}
	want := &Upgrade{TargetVersion: "1.10", UpgradeVersions: UpgradeVersions{[]string{"c"}, []string{"d"}, []string{"a"}, []string{"b"}},
		TargetVersionReadReplicas: []string{"f"}, OtherVersionReadReplicas: []string{"e"},
		RedundancyZones: map[string]*UpgradeVersions{"1": {TargetVersionNonVoters: []string{"d"}, OtherVersionVoters: []string{"a"}}}}
	got := f.Upgrade(&config, now)
	want.Status = got.Status
	if diff := gocmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
