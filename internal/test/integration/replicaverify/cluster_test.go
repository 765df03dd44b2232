package replicaverify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc64"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/integration/testcluster"
	"lictor/raftstore/verify"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func request(c *testcluster.Cluster, n *testcluster.Node, method string) (report verify.Report) {
	c.Helper()
	answer := n.Request(method, "/v1/operator/verify", "")
	if err := json.Unmarshal([]byte(answer.Body), &report); err != nil || !answer.OK() {
		c.Fatalf("%s /v1/operator/verify: %d %s", method, answer.Status, answer.Body)
	}
	return report
}

func rowOf(report verify.Report, n *testcluster.Node) verify.Replica {
	for _, s := range report.Servers {
		if s.Name == n.Name {
			return s
		}
	}
	return verify.Replica{}
}

func expectEqual(c *testcluster.Cluster, n *testcluster.Node) {
	c.Helper()
	report := request(c, n, "POST")
	for _, s := range report.Servers {
		if s.Status != verify.Equal || report.Status != verify.Equal || len(report.Servers) != 3 {
			c.Fatalf("got %+v, want three equal servers", report)
		}
	}
}

// awaitLocalValue waits until a server's own state has the value for "key".
func awaitLocalValue(c *testcluster.Cluster, n *testcluster.Node, want string) {
	c.Helper()
	c.Eventually(n.Name+" has "+want, func() bool { got, _ := n.Value("key", "stale"); return got == want })
}

// corrupt restarts a server from a snapshot in which the value "good" has become "evil". If foreign is set, the snapshot also gets
// another ID, as if another release had written it.
func corrupt(c *testcluster.Cluster, n *testcluster.Node, foreign bool) {
	c.Helper()
	n.PutWithRetry("key", "good")
	awaitLocalValue(c, n, "good")
	n.Get("/v1/snapshot?stale")
	n.Shutdown()
	dirs := must(filepath.Glob(filepath.Join(n.Cfg.DataDir(), "raft", "snapshots", "*")))
	for _, dir := range dirs {
		content := bytes.ReplaceAll(must(os.ReadFile(filepath.Join(dir, "state.bin"))), []byte("good"), []byte("evil"))
		var meta map[string]any
		decoder := json.NewDecoder(bytes.NewReader(must(os.ReadFile(filepath.Join(dir, "meta.json")))))
		decoder.UseNumber()
		must(0, decoder.Decode(&meta))
		crc := crc64.New(crc64.MakeTable(crc64.ECMA))
		crc.Write(content)
		meta["CRC"] = crc.Sum(nil)
		if foreign {
			must(0, os.Rename(dir, dir+"0"))
			dir += "0"
			meta["ID"] = filepath.Base(dir)
		}
		must(0, os.WriteFile(filepath.Join(dir, "state.bin"), content, 0o600))
		must(0, os.WriteFile(filepath.Join(dir, "meta.json"), must(json.Marshal(meta)), 0o600))
	}
	n.Start()
	c.WaitStable()
	awaitLocalValue(c, n, "evil")
}

// expectResync waits until a server halts, restarts it and checks that it has the majority's state.
func expectResync(c *testcluster.Cluster, n *testcluster.Node) {
	c.Helper()
	select {
	case err := <-n.Failed():
		if !strings.Contains(err.Error(), "tables: kvs") {
			c.Errorf("the error does not name the table: %v", err)
		}
	case <-time.After(15 * time.Minute):
		c.Fatal("the diverged server did not stop")
	}
	n.Crash()
	c.Leader().PutWithRetry("later", "x")
	n.Start()
	c.WaitStable()
	awaitLocalValue(c, n, "good")
	expectEqual(c, n)
}

func TestNoFalseAlarmUnderWritesRestartsAndRestores(t *testing.T) {
	testcluster.Run(t, 3, 1, "", func(c *testcluster.Cluster) {
		client := c.Node("c1")
		if report := request(c, client, "GET"); report.Status != verify.NotCompared || report.Time != nil {
			c.Errorf("before the first verification: %+v", report)
		}
		client.Request("PUT", "/v1/agent/service/register", `{"Name": "web", "Tags": [], "Meta": {}, "Check": {"TTL": "1h"}}`)
		client.Put("empty", "")
		var writers sync.WaitGroup
		for w := range 4 {
			writers.Go(func() {
				for i := range 50 {
					client.Request("PUT", fmt.Sprintf("/v1/kv/%d/%d", w, i%7), fmt.Sprint(i))
				}
			})
		}
		for range 5 {
			writers.Go(func() { expectEqual(c, client) })
		}
		writers.Wait()

		follower := c.Follower()
		saved := follower.Get("/v1/snapshot?stale")
		follower.Crash()
		if report := request(c, c.Leader(), "POST"); report.Status != verify.Equal || rowOf(report, follower).Status != verify.NotCompared {
			c.Errorf("with %s down: %+v", follower.Name, report)
		}
		follower.Start()
		c.WaitStable()
		c.Sleep(15 * time.Second)
		expectEqual(c, client)

		if answer := c.Leader().Request("PUT", "/v1/snapshot", saved); !answer.OK() {
			c.Fatalf("restore: %+v", answer)
		}
		c.Sleep(15 * time.Second)
		expectEqual(c, client)
	})
}

func TestDivergedFollowerIsFoundOnScheduleAndResyncs(t *testing.T) {
	testcluster.Run(t, 3, 0, `telemetry { prometheus_retention_time = "1h" disable_hostname = true }`, func(c *testcluster.Cluster) {
		bad := c.Follower()
		corrupt(c, bad, false)
		for waited := 0; request(c, c.Leader(), "GET").Time == nil; waited++ {
			if c.Sleep(time.Second); waited > 15*60 {
				c.Fatal("no scheduled verification")
			}
		}
		metrics := c.Leader().Get("/v1/agent/metrics?format=prometheus")
		for _, want := range []string{"consul_raft_verify_mismatches 1\n", fmt.Sprintf(`consul_raft_verify_table_mismatch{server=%q,table="kvs"} 1`, bad.Name)} {
			if !strings.Contains(metrics, want) {
				c.Errorf("the metrics lack %q", want)
			}
		}
		expectResync(c, bad)
	})
}

func TestDivergedLeaderStepsDownAndResyncs(t *testing.T) {
	testcluster.Run(t, 3, 0, "", func(c *testcluster.Cluster) {
		bad := c.Follower()
		corrupt(c, bad, false)
		c.Eventually("the diverged server leads", func() bool {
			bad.Request("POST", "/v1/operator/raft/transfer-leader?id="+bad.NodeID, "")
			return bad.IsLeader()
		})
		if row := rowOf(request(c, bad, "POST"), bad); !row.Stopped {
			c.Fatalf("got %+v", row)
		}
		expectResync(c, bad)
	})
}

// A snapshot from another release can hold the results of commands that it applied differently.
func TestForeignSnapshotIsReportedButNotStopped(t *testing.T) {
	testcluster.Run(t, 3, 0, "", func(c *testcluster.Cluster) {
		bad := c.Follower()
		corrupt(c, bad, true)
		if row := rowOf(request(c, bad, "POST"), bad); row.Status != verify.Different || row.Stopped || fmt.Sprint(row.Tables) != "[kvs]" {
			c.Errorf("got %+v", row)
		}
		select {
		case err := <-bad.Failed():
			c.Fatalf("stopped: %v", err)
		case <-time.After(10 * time.Second):
		}

		// Once it has matched the majority, it shares their lineage.
		bad.PutWithRetry("key", "other")
		expectEqual(c, bad)
		corrupt(c, bad, false)
		if row := rowOf(request(c, bad, "POST"), bad); !row.Stopped {
			c.Fatalf("got %+v", row)
		}
		expectResync(c, bad)
	})
}
