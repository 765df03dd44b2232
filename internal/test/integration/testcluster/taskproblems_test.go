package testcluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

func TestReplicationProblemsLastAsLongAsAPartition(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, replicationConfig(true, ""), func(f *Federation) {
		secondary := f.DC(2)
		leader := secondary.Leader()
		listed := func(code problem.Code) bool {
			return slices.ContainsFunc(leader.Problems.List(), func(p problem.Problem) bool { return p.Code == code })
		}
		secondary.Sleep(time.Minute)
		if all := leader.Problems.List(); len(all) > 0 {
			t.Fatalf("a healthy secondary lists %+v", all)
		}
		leader.Settings = kvReplicationConfig(1, "g/", "copy/")
		if err := leader.Reload(); err != nil {
			t.Fatal(err)
		}
		f.Partition(1, 2)
		secondary.Eventually("both are listed", func() bool { return listed(problem.ReplicationFailed) && listed(problem.KVReplicationFailed) })
		leader.Settings = ""
		if err := leader.Reload(); err != nil {
			t.Fatal(err)
		}
		secondary.Eventually("the removed rule has no problem", func() bool { return !listed(problem.KVReplicationFailed) })
		f.Net.HealAll()
		secondary.Eventually("replication has recovered", func() bool { return !listed(problem.ReplicationFailed) })
	})
}

func TestFailedWatchHandlerStaysListed(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, `watches = [{ type = "nodes", args = ["/no/such handler"] }]`, func(c *Cluster) {
		c.Sleep(20 * time.Minute)
		if text := c.Leader().Problems.LastError(problem.WatchHandlerFailed); !strings.Contains(text, "/no/such handler") {
			c.Errorf("the problem has the error %q", text)
		}
	})
}
