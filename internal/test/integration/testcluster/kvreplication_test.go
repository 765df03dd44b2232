package testcluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// kvReplicationConfig returns HCL that replicates a prefix from a datacenter.
func kvReplicationConfig(datacenter int, source, destination string) string {
	return fmt.Sprintf("kv_replication { datacenter = \"dc%d\" prefix { source = %q destination = %q exclude = [\"%[2]stmp/\"] } }", datacenter, source, destination)
}

// configure reloads all servers with hcl, which replaces that of the previous call.
func (c *Cluster) configure(hcl string) {
	c.Helper()
	for _, n := range c.servers() {
		n.hcl = append(n.hcl[:1:1], hcl)
		if err := n.Reload(); err != nil {
			c.Fatalf("reload %s: %v", n.Name, err)
		}
	}
}

// A ruleStatus is one rule in the response of /v1/operator/kv-replication.
type ruleStatus struct {
	State, LastError, Behind string
	Written, Deleted         int
}

// kvReplicationStatus returns the leader's status of each rule, or nil on error.
func (c *Cluster) kvReplicationStatus() []ruleStatus {
	c.Helper()
	var status struct{ Rules []ruleStatus }
	a := c.Leader().Request("GET", "/v1/operator/kv-replication", "")
	if !a.OK() || json.Unmarshal([]byte(a.Body), &status) != nil {
		return nil
	}
	return status.Rules
}

// awaitKeys waits until the keys under prefix are exactly want, each written as "key=value".
func (c *Cluster) awaitKeys(prefix string, want ...string) {
	c.Helper()
	c.Eventually(fmt.Sprintf("the keys are %v", want), func() bool { return strings.Join(c.keys(prefix), " ") == strings.Join(want, " ") })
}

func (c *Cluster) keys(prefix string) []string {
	var entries []struct {
		Key   string
		Value []byte
	}
	if json.Unmarshal([]byte(c.Leader().Get("/v1/kv/"+prefix+"?recurse")), &entries) != nil {
		return nil
	}
	var out []string
	for _, e := range entries {
		out = append(out, e.Key+"="+string(e.Value))
	}
	return out
}

// KV replication follows writes and deletions through a partition, a leader change on either side, and a snapshot restore at the
// source.
func TestKVReplicationSurvivesFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Federate(t, 2, 3, 0, "", func(f *Federation) {
		source, replica := f.DC(1), f.DC(2)
		request := func(method, path, body string) Response {
			a := source.Leader().Request(method, path, body)
			if !a.OK() {
				t.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
			}
			return a
		}
		for i := range 300 {
			source.Leader().Put(fmt.Sprintf("g/many/%03d", i), "v")
		}
		source.Leader().Put("g/tmp/x", "left")
		replica.Leader().Put("copy/mine", "extra")
		replica.configure(kvReplicationConfig(1, "g/", "copy/"))
		replica.Eventually("all keys are replicated", func() bool { return len(replica.keys("copy/")) == 300 })
		request("DELETE", "/v1/kv/g/many/?recurse", "")
		source.Leader().Put("g/a", "1")
		replica.awaitKeys("copy/", "copy/a=1")
		snapshot := request("GET", "/v1/snapshot", "").Body

		f.Partition(1, 2)
		source.Leader().Put("g/b", "2")
		request("DELETE", "/v1/kv/g/a", "")
		replica.Eventually("the status reports the partition", func() bool { all := replica.kvReplicationStatus(); return len(all) == 1 && all[0].State == "failing" })
		f.Net.HealAll()
		replica.awaitKeys("copy/", "copy/b=2")

		old := replica.Leader()
		old.Kill()
		source.Leader().Put("g/c", "3")
		replica.awaitKeys("copy/", "copy/b=2", "copy/c=3")
		if all := replica.kvReplicationStatus(); len(all) != 1 || all[0].Written != 1 || all[0].Deleted != 0 {
			t.Errorf("the new leader did not resume incrementally: %+v", all)
		}
		old.Start()
		f.WaitStable()
		gone := source.Leader()
		gone.Crash()
		source.Leader().PutWithRetry("g/d", "4")
		replica.awaitKeys("copy/", "copy/b=2", "copy/c=3", "copy/d=4")
		gone.Start()
		f.WaitStable()

		request("PUT", "/v1/snapshot", snapshot)
		replica.awaitKeys("copy/", "copy/a=1")
		source.Leader().PutWithRetry("g/e", "5")
		replica.awaitKeys("copy/", "copy/a=1", "copy/e=5")
		replica.configure("")
		replica.Eventually("replication stops", func() bool { all := replica.kvReplicationStatus(); return all != nil && len(all) == 0 })
	})
}

// A replication cycle among three datacenters is detected, and no keys are replicated until it is broken.
func TestKVReplicationCycleIsDetected(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 0, "", func(f *Federation) {
		f.DC(1).Leader().Put("g/a", "1")
		f.DC(2).configure(kvReplicationConfig(1, "g/", "g/"))
		f.DC(3).configure(kvReplicationConfig(2, "g/", "g/"))
		f.DC(3).awaitKeys("g/", "g/a=1")
		f.DC(1).Leader().Put("g/b", "2")
		f.DC(1).configure(kvReplicationConfig(3, "g/", "g/"))
		for i := range 3 {
			c := f.DC(i + 1)
			c.Eventually("the status reports the cycle", func() bool {
				all := c.kvReplicationStatus()
				return len(all) == 1 && all[0].State == "failing" && strings.HasPrefix(all[0].LastError, "replication cycle: ")
			})
		}
		f.DC(1).Leader().Put("g/c", "3")
		f.DC(1).Sleep(10 * time.Minute)
		f.DC(1).awaitKeys("g/", "g/a=1", "g/b=2", "g/c=3")
		f.DC(1).configure("")
		for i := range 3 {
			f.DC(i+1).awaitKeys("g/", "g/a=1", "g/b=2", "g/c=3")
		}
	})
}
