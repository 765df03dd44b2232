package testcluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"lictor/internal/schema"
	"lictor/internal/snapshot/backup"
	"lictor/raftstore"
)

func TestBackupsResumeAfterAWrongClockBeforeFinalization(t *testing.T) {
	dir := t.TempDir()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.restartAsUpgraded("")
		id, addr := n.NodeID, &net.TCPAddr{IP: net.ParseIP(n.Addr), Port: 8300}
		n.Shutdown()
		node, err := raftstore.Open(raftstore.Config{ID: id, Dir: filepath.Join(c.dir, n.Name, "raft"), SegmentSize: 1 << 20, Schema: schema.New(nil),
			Listener: closedListener{addr}, Advertise: addr, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()})
		if err != nil {
			c.Fatal(err)
		}
		c.Eventually("the log is replayed", node.IsLeader)
		_, err = node.Apply(c.Context(), &backup.Note{Last: backup.Last{Name: "tomorrow.snap", Time: time.Now().Add(24 * time.Hour).UnixNano()}})
		finalized := raftstore.FinalizedFor(node.DB().Read(), "0.7.0")
		if err = errors.Join(err, node.Stop()); err != nil || finalized {
			c.Fatalf("finalized = %t, %v", finalized, err)
		}
		n.hcl = append(n.hcl, fmt.Sprintf(`snapshot_agent { snapshot { interval = "1m" } local_storage { path = %q } }`, dir))
		n.Start()
		c.Leader()
		c.Sleep(150 * time.Second)
		if files, err := os.ReadDir(dir); len(files) != 3 {
			c.Errorf("got %d backups, want 3: %v", len(files), err)
		}
		if checks := n.Get("/v1/health/state/passing"); !strings.Contains(checks, "The last good snapshot is consul-") {
			c.Error(checks)
		}
	})
}
