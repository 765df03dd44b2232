package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A server that was down for longer than server_rejoin_age_max starts only after the operator removes the metadata file, unless it
// is a single-server cluster.
func TestServerRejoinAgeMax(t *testing.T) {
	dir := t.TempDir()
	try := func(hcl string) error {
		t.Helper()
		s, err := newTestAgent(t, serverHCL(t, dir), hcl)
		if err != nil {
			t.Fatal(err)
		}
		err = s.Start()
		s.Stop()
		return err
	}
	const one, several = `bootstrap = true`, `bootstrap = false bootstrap_expect = 3`
	if err := try(several); err != nil {
		t.Fatal(err)
	}
	metadata := filepath.Join(dir, "server_metadata.json")
	for _, row := range []struct {
		downtime time.Duration
		hcl      string
		fails    bool
	}{{6 * 24 * time.Hour, several, false}, {8 * 24 * time.Hour, several, true}, {7 * time.Hour, several + ` server_rejoin_age_max = "6h"`, true}, {8 * 24 * time.Hour, one, false}} {
		then := time.Now().Add(-row.downtime)
		if err := os.Chtimes(metadata, then, then); err != nil {
			t.Fatal(err)
		}
		if err := try(row.hcl); (err != nil) != row.fails || err != nil && !strings.Contains(err.Error(), "remove "+metadata) {
			t.Errorf("down for %s with %s: %v", row.downtime, row.hcl, err)
		}
		if row.fails && try(row.hcl) == nil {
			t.Error("a second start succeeded without operator action")
		}
	}
	then := time.Now().AddDate(0, 0, -30)
	os.Chtimes(metadata, then, then)
	os.Remove(metadata)
	if err := try(several); err != nil {
		t.Errorf("once the file is removed: %v", err)
	}
}
