package replicaverify

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/integration/testcluster"
	"lictor/raftstore/verify"
)

const shortLog = `raft_trailing_logs = 5 autopilot { cleanup_dead_servers = false }`

func makeLeader(c *testcluster.Cluster, n *testcluster.Node) {
	c.Helper()
	c.Eventually(n.Name+" leads", func() bool {
		n.Request("POST", "/v1/operator/raft/transfer-leader?id="+n.NodeID, "")
		return n.IsLeader()
	})
}

// othersThan returns the running servers except n.
func othersThan(c *testcluster.Cluster, n *testcluster.Node) []*testcluster.Node {
	return slices.DeleteFunc(c.Running(), func(other *testcluster.Node) bool { return other == n })
}

// installSnapshot makes a follower miss entries that the leader then compacts.
func installSnapshot(c *testcluster.Cluster, leader, follower *testcluster.Node) {
	c.Helper()
	follower.Crash()
	for i := range 20 {
		leader.PutWithRetry("other", fmt.Sprint(i))
	}
	leader.Get("/v1/snapshot")
	follower.Start()
	c.WaitStable()
	c.Sleep(15 * time.Second)
}

// copyRaftDirectory gives a follower the leader's Raft directory, as an operator might.
func copyRaftDirectory(c *testcluster.Cluster, leader, follower *testcluster.Node) {
	c.Helper()
	follower.Shutdown()
	leader.Crash()
	target := filepath.Join(follower.Cfg.DataDir(), "raft")
	must(0, os.RemoveAll(target))
	must(0, os.CopyFS(target, os.DirFS(filepath.Join(leader.Cfg.DataDir(), "raft"))))
	leader.Start()
	follower.Start()
	c.WaitStable()
	makeLeader(c, leader)
}

func restart(c *testcluster.Cluster, n *testcluster.Node) {
	c.Helper()
	n.Crash()
	n.Start()
	c.WaitStable()
	c.Sleep(15 * time.Second)
}

func expectReportedOnly(c *testcluster.Cluster, leader, n *testcluster.Node) {
	c.Helper()
	if row := rowOf(request(c, leader, "POST"), n); row.Status != verify.Different || row.Stopped {
		c.Fatalf("got %+v, want a difference that stops no server", row)
	}
}

func TestCopyOfWrongLeaderDoesNotOutvoteCorrectServer(t *testing.T) {
	for name, copyState := range map[string]func(c *testcluster.Cluster, from, to *testcluster.Node){
		"InstallSnapshot": installSnapshot, "copied directory": copyRaftDirectory,
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, 3, 0, shortLog, func(c *testcluster.Cluster) {
				bad := c.Follower()
				corrupt(c, bad, false)
				makeLeader(c, bad)
				others := othersThan(c, bad)
				good, copied := others[0], others[1]
				copyState(c, bad, copied)
				awaitLocalValue(c, copied, "evil")
				expectReportedOnly(c, bad, good)

				// Neither its own snapshot nor a match with its source makes the copy a witness against the correct server.
				copied.Get("/v1/snapshot?stale")
				restart(c, copied)
				makeLeader(c, bad)
				expectReportedOnly(c, bad, good)
				good.Crash()
				if report := request(c, bad, "POST"); report.Status != verify.Equal {
					c.Fatalf("without the correct server: %+v", report)
				}
				good.Start()
				c.WaitStable()
				c.Sleep(15 * time.Second)
				expectReportedOnly(c, bad, good)
				awaitLocalValue(c, good, "good")
				bad.PutWithRetry("key", "repaired")
				expectEqual(c, bad)
			})
		})
	}
}

func TestVerifiedCopyIsAWitnessAfterRestart(t *testing.T) {
	testcluster.Run(t, 3, 0, shortLog, func(c *testcluster.Cluster) {
		leader := c.Leader()
		others := othersThan(c, leader)
		bad, copied := others[0], others[1]
		installSnapshot(c, leader, copied)
		expectEqual(c, leader)
		restart(c, copied)
		corrupt(c, bad, false)
		if row := rowOf(request(c, leader, "POST"), bad); !row.Stopped {
			c.Fatalf("got %+v", row)
		}
		expectResync(c, bad)
		if kept := must(filepath.Glob(filepath.Join(bad.Cfg.DataDir(), "raft", "discarded", "*", "snapshots", "*"))); len(kept) != 1 {
			c.Errorf("discarded snapshots: %v, want one", kept)
		}
	})
}
