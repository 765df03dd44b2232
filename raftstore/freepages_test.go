package raftstore

import (
	"fmt"
	"strings"
	"testing"

	"lictor/raftstore/storage"
)

func TestRotatedKeyLeavesFreePages(t *testing.T) {
	// In these orders, log compaction rather than re-encryption deletes the old entries.
	for _, steps := range []string{"truncate rotate reseal", "rotate truncate reseal", "rotate truncate", "rotate restart restart truncate"} {
		t.Run(steps, func(t *testing.T) {
			first := newKeyLine()
			dir, ring := t.TempDir(), newKeyring(t, false, first)
			old := ring.Keys().IDs()[0]
			change := func(c *Config) { c.Dir, c.Backend, c.AtRest = dir, storage.BackendBolt, ring }
			n := open(t, change)
			defer func() { n.Stop() }()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			restart := func() { must(n.Stop()); n = open(t, change) }
			restart() // Runs the compaction that enabling encryption schedules.
			for i := range 20 {
				put(t, n, fmt.Sprint(i), strings.Repeat(".", 3000))
			}
			for step := range strings.FieldsSeq(steps) {
				switch step {
				case "rotate":
					loadKeys(t, ring, false, newKeyLine(), first)
				case "restart":
					restart()
				case "reseal":
					must(n.Reencrypt(t.Context()))
				case "truncate":
					must(n.Snapshot())
					must(n.store.Logs.DeleteRange(1, n.raft.LastIndex()))
				}
			}
			if u, err := n.KeyUsage(); err != nil || !u.Remains {
				t.Errorf("no restart is requested: %+v, %v", u, err)
			}
			restart()
			if found := filesWith(t, dir, string(old[:])); found != nil {
				t.Errorf("data under the old key is in %v", found)
			}
			if u, err := n.KeyUsage(); err != nil || u.Remains || value(n, "19") == "" {
				t.Errorf("after the restart: %+v, %v", u, err)
			}
		})
	}
}
