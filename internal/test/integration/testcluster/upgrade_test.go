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
	"time"

	"github.com/hashicorp/go-hclog"

	"lictor/catalog/timeline"
	"lictor/internal/schema"
	"lictor/internal/state"
	"lictor/raftstore"
)

// closedListener is the listener of a Raft node without peers.
type closedListener struct{ addr net.Addr }

func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (closedListener) Close() error              { return nil }
func (l closedListener) Addr() net.Addr          { return l.addr }

// restartAsUpgraded restarts a single server on the data that release 0.1.0 would have left, which records no server feature.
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

const (
	allPending = "pending=[shared-ca session-checks timeline thresh kv-undo " +
		"history-clock kv-bounds registrations txn-cleanup history-eviction ca-root-removal]"
	untouchedUpgrade = "finalized=false oldest=0.1.0 used=[] " + allPending
	finalizedUpgrade = "finalized=true oldest=0.7.0 used=[{timeline 0.3.0}] pending=[]"
)

func TestNewClusterStartsFinalized(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		for _, n := range c.Running() {
			n.expectUpgradeStatus(finalizedUpgrade)
		}
		servers := decodeJSON[raftstore.UpgradeStatus](c, c.Follower().Get("/v1/operator/upgrade")).Servers
		if len(servers) != 3 || slices.ContainsFunc(servers, func(s raftstore.ServerRelease) bool { return s.Release != "0.12.0" }) {
			c.Errorf("servers: %v", servers)
		}
		c.Node("c1").finalizeUpgrade()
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

func TestSharedCAWaitsForBothDatacenters(t *testing.T) {
	t.Parallel()
	for _, first := range []int{0, 1} {
		Federate(t, 2, 1, 0, "", func(f *Federation) {
			servers := []*Node{f.DC(1).Leader(), f.DC(2).Leader()}
			for _, n := range servers {
				n.restartAsUpgraded(`primary_datacenter = "dc1"`)
			}
			f.WaitStable()
			shared := servers[0].Get("/v1/connect/ca/roots?pem=true")
			time.Sleep(time.Minute)
			servers[first].expectUpgradeStatus(untouchedUpgrade)
			servers[first].finalizeUpgrade()
			time.Sleep(time.Minute)
			servers[first].expectUpgradeStatus(finalizedUpgrade)
			servers[1-first].expectUpgradeStatus(untouchedUpgrade)
			if servers[1].leafVerifies("web", shared) {
				f.Fatal("the CA moved with one datacenter finalized")
			}
			servers[1-first].finalizeUpgrade()
			f.DC(2).Eventually("the CA moves", func() bool { return servers[1].leafVerifies("web", shared) })
			for _, n := range servers {
				n.expectUpgradeStatus("finalized=true oldest=0.7.0 used=[{shared-ca 0.2.0} {timeline 0.3.0}] pending=[]")
			}
		})
	}
}

func TestOnlyExplicitActionsEndRollback(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.restartAsUpgraded("")
		put := func(path, body string) {
			if a := n.Request("PUT", path, body); !a.OK() {
				c.Fatalf("%s: %d %s", path, a.Status, a.Body)
			}
		}
		storesSessionName := func() bool {
			put("/v1/catalog/register", `{"Node": "esm", "Address": "192.0.2.1", "Check": {"Name": "c", "Type": "session", "Definition": {"SessionName": "s"}}}`)
			return strings.Contains(n.Get("/v1/health/node/esm"), "SessionName")
		}
		if storesSessionName() {
			c.Error("SessionName was stored before the finalization")
		}
		n.expectUpgradeStatus(untouchedUpgrade)

		put("/v1/config", `{"Kind": "terminating-gateway", "Name": "egress", "Services": [{"Name": "db"}]}`)
		n.expectUpgradeStatus("finalized=false oldest=0.2.0 used=[{config-entries-v1 0.2.0}] " + allPending)
		put("/v1/kv-history/settings/", "")
		n.expectUpgradeStatus("finalized=false oldest=0.2.0 used=[{kv-history 0.2.0} {config-entries-v1 0.2.0}] " + allPending)
		if !strings.Contains(n.log.String(), "rollback to older releases is no longer possible") {
			c.Error("the end of rollback was not logged")
		}
		n.finalizeUpgrade()
		if !storesSessionName() {
			c.Error("SessionName was dropped after the finalization")
		}
	})
}
