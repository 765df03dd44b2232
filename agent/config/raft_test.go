package config

import "testing"

func TestConfiguredRetentionIsExplicit(t *testing.T) {
	for hcl, want := range map[string]ExplicitRetention{
		``:                              {},
		`raft_trailing_logs = 0`:        {},
		`raft_trailing_logs = 10240`:    {Trailing: true},
		`raft_snapshot_threshold = 5`:   {Threshold: true},
		`raft_snapshot_interval = "1m"`: {Interval: true},
	} {
		c, err := loadServerConfig(t, hcl)
		if err != nil {
			t.Fatal(err)
		}
		if reloaded := new(Config).Reloaded(c); c.Raft.Explicit != want || reloaded.Raft.Explicit != want {
			t.Errorf("%q: got %+v, and %+v after a reload", hcl, c.Raft.Explicit, reloaded.Raft.Explicit)
		}
	}
}
