package testcluster

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"lictor/catalog/timeline"
	"lictor/internal/foundation/release"
	"lictor/internal/schema"
	"lictor/internal/state"
	"lictor/raftstore"
)

// closedListener is the listener of a Raft node without peers.
type closedListener struct{ addr net.Addr }

func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (closedListener) Close() error              { return nil }
func (l closedListener) Addr() net.Addr          { return l.addr }

// restartAsUpgraded restarts a single server on data that was never finalized, and records no server feature.
func (n *Node) restartAsUpgraded(hcl string) {
	c, id := n.cluster, n.NodeID
	n.Shutdown()
	old := schema.New(nil)
	old.Commands = slices.Clone(old.Commands)
	for i, command := range old.Commands {
		switch command.New().(type) {
		case *raftstore.RequireFeature, *raftstore.RequireRelease, *timeline.Configure:
			old.Commands[i].New = func() state.Command { return new(raftstore.Begin) }
		}
	}
	addr := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(n.Addr + ":8300"))
	node, err := raftstore.Open(raftstore.Config{ID: id, Dir: filepath.Join(c.dir, n.Name, "raft"), SegmentSize: 1 << 20, Schema: old,
		Listener: closedListener{addr}, Advertise: addr, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()})
	if err != nil {
		c.Fatal(err)
	}
	c.Eventually("the log is replayed", node.IsLeader)
	for _, step := range []func() error{node.Snapshot, node.Stop} {
		if err := step(); err != nil {
			c.Fatal(err)
		}
	}
	n.hcl = append(n.hcl, hcl)
	n.Start()
	c.Leader()
}

func (n *Node) expectUpgradeStatus(want string) {
	n.cluster.Helper()
	s := decodeJSON[raftstore.UpgradeStatus](n.cluster, n.Get("/v1/operator/upgrade"))
	if got := fmt.Sprintf("finalized=%t oldest=%s used=%v pending=%v", s.Finalized, s.OldestRelease, s.Features, s.Pending); got != want {
		n.cluster.Fatalf("%s: got %s, want %s", n.Name, got, want)
	}
}

func (n *Node) finalizeUpgrade() {
	n.cluster.Helper()
	if a := n.Request("POST", "/v1/operator/upgrade/finalize", ""); !a.OK() {
		n.cluster.Fatalf("%s: finalize: %d %s", n.Name, a.Status, a.Body)
	}
}

const finalizedUpgrade = "finalized=true oldest=" + release.Previous + " used=[] pending=[]"

func TestNewClusterStartsFinalized(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		for _, n := range c.Running() {
			n.expectUpgradeStatus(finalizedUpgrade)
		}
		servers := decodeJSON[raftstore.UpgradeStatus](c, c.Follower().Get("/v1/operator/upgrade")).Servers
		if len(servers) != 3 || slices.ContainsFunc(servers, func(s raftstore.ServerRelease) bool { return s.Release != release.Current }) {
			c.Errorf("servers: %v", servers)
		}
		c.Node("c1").finalizeUpgrade()
	})
}

func TestFirstLeaderFinalizesOldData(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.restartAsUpgraded("")
		n.Put("key", "value") // waits for the finalization, which the status does not
		n.expectUpgradeStatus(finalizedUpgrade)
		c.Eventually("the leader logs it", func() bool { return strings.Contains(n.log.String(), "finalized an earlier upgrade") })
	})
}

func TestImportedClusterIsFinalized(t *testing.T) {
	t.Parallel()
	runImported(t, "1.21", 1, func(c *Cluster, _ []string) {
		if status := c.Leader().Get("/v1/operator/upgrade"); !strings.Contains(status, `"Finalized":true`) {
			c.Error(status)
		}
	})
}
