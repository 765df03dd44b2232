//go:build unix

package proccluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestPreferWAL(t *testing.T) {
	for _, c := range []struct {
		version      string
		server, want bool
	}{
		{"Consul v1.7.3", true, false},
		{"Consul v1.14.11", true, false},
		{"Consul v1.15.0", true, true},
		{"Consul v1.16.4", false, false},
		{"Consul v1.21.4 (compatible; this is Lictor v0.13.0)", true, true},
	} {
		path := filepath.Join(t.TempDir(), "consul")
		Must(t, os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\necho '%s'\necho Revision 1\n", c.version), 0o700))
		a := &Agent{Process: &Process{Command: Command{Path: path}}, Settings: map[string]any{"server": c.server}}
		a.PreferWAL()
		if _, got := a.Settings["raft_logstore"]; got != c.want {
			t.Errorf("%s, server %t: the WAL is %t", c.version, c.server, got)
		}
	}
}
