package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// session creates a session through the agent, once its node is in the catalog.
func (n *Node) session(body string) string {
	n.cluster.Helper()
	var created struct{ ID string }
	n.cluster.Eventually("a session is created", func() bool {
		a := n.Request("PUT", "/v1/session/create", body)
		return a.OK() && json.Unmarshal([]byte(a.Body), &created) == nil
	})
	return created.ID
}

// acquire reports whether the session got the lock.
func (n *Node) acquire(key, session string) bool {
	a := n.Request("PUT", "/v1/kv/"+key+"?acquire="+session, session)
	return a.OK() && strings.TrimSpace(a.Body) == "true"
}

// renew reports whether the session was renewed. It retries while there is no leader.
func (n *Node) renew(session string) bool {
	n.cluster.Helper()
	var a Response
	n.cluster.Eventually("a renewal is answered", func() bool {
		a = n.Request("PUT", "/v1/session/renew/"+session, "")
		return a.Status < http.StatusInternalServerError
	})
	return a.OK()
}

// sessionExists reports whether a session exists. ok is false if the request failed.
func (n *Node) sessionExists(session string) (exists, ok bool) {
	a := n.Request("GET", "/v1/session/info/"+session+"?consistent", "")
	return strings.Contains(a.Body, session), a.OK()
}

// lockState returns the lock on a key.
func (n *Node) lockState(key string) (lock struct {
	Session                string
	LockIndex, CreateIndex uint64
}) {
	var all []json.RawMessage
	if json.Unmarshal([]byte(n.Get("/v1/kv/"+key+"?consistent")), &all) == nil && len(all) == 1 {
		_ = json.Unmarshal(all[0], &lock)
	}
	return lock
}

// awaitSessionEnd waits until a session is gone and returns the time since start.
func (n *Node) awaitSessionEnd(session string, start time.Time) time.Duration {
	n.cluster.Helper()
	n.cluster.Eventually("the session ends", func() bool { exists, ok := n.sessionExists(session); return ok && !exists })
	return time.Since(start)
}

// A new leader restarts every session's TTL timer, and expires the session at most a second late.
func TestTTLAcrossLeaders(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client, ttl := c.Node("c1"), 10*time.Second
		for _, change := range []struct {
			name   string
			inject func(leader *Node)
		}{
			{"crashed", func(leader *Node) { leader.Crash() }},
			{"powered off", func(leader *Node) { leader.Kill() }},
			{"transferred", func(leader *Node) { leader.Request("POST", "/v1/operator/raft/transfer-leader", "") }},
			{"cut off", func(leader *Node) { c.Cut(leader) }},
		} {
			old, created := c.Leader(), time.Now()
			id := client.session(`{"Name": "` + change.name + `", "TTL": "10s", "LockDelay": "0s"}`)
			if !client.acquire("k", id) {
				t.Fatalf("%s: not locked", change.name)
			}
			c.Sleep(2*ttl - 2*time.Second)
			faultTime := time.Now()
			change.inject(old)
			c.Eventually("another server leads", func() bool {
				for _, n := range c.Running() {
					if n != old && n.Server && n.IsLeader() {
						return true
					}
				}
				return false
			})
			electedTime := time.Now()
			took := client.awaitSessionEnd(id, electedTime)
			t.Logf("%s: %s after its creation, %s after the fault, %s after the new leader was seen", change.name, time.Since(created),
				time.Since(faultTime), took)
			if time.Since(faultTime) < 2*ttl || took > 2*ttl+time.Second {
				t.Errorf("the leader was %s: ended %s after the fault, %s after the new leader was seen", change.name, time.Since(faultTime), took)
			}
			if s := client.lockState("k").Session; s != "" {
				t.Errorf("%s: %s holds the lock", change.name, s)
			}
			c.Heal()
			if !old.running {
				old.Start()
			}
			c.WaitStable()
		}
	})
}

// Renewals work through any agent and across a leader change.
func TestRenewalsThroughAnyAgent(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		by := map[string]func() *Node{"leader": c.Leader, "follower": c.Follower, "client": func() *Node { return client }}
		ids := map[string]string{}
		for role := range by {
			ids[role] = client.session(`{"TTL": "10s"}`)
		}
		unrenewed := client.session(`{"TTL": "10s"}`)
		for round := range 8 {
			c.Sleep(9 * time.Second)
			if round == 4 {
				leader := c.Leader()
				leader.Crash()
				defer leader.Start() // before all replicas are compared
			}
			for role, agent := range by {
				if !agent().renew(ids[role]) {
					t.Errorf("round %d: the session that is renewed by the %s is gone", round, role)
				}
			}
		}
		if client.renew(unrenewed) {
			t.Error("a session that was never renewed still exists")
		}
	})
}

// A partitioned holder loses its lock, the next holder waits for the lock delay, and the old holder's writes under the lock fail.
func TestHolderCutOff(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		old, next := c.Node("c1"), c.Node("c2")
		first := old.session(`{"TTL": "60s", "LockDelay": "5s"}`)
		if !old.acquire("k", first) {
			t.Fatal("not locked")
		}
		fence := old.lockState("k").LockIndex
		second := next.session(`{"LockDelay": "5s"}`)
		c.Cut(old)
		cut := time.Now()
		c.Eventually("the lock is free", func() bool { s := next.lockState("k").Session; return s == "" })
		freed := time.Now()
		c.Eventually("the lock is taken", func() bool { return next.acquire("k", second) })
		t.Logf("free %s after the cut, taken %s later", freed.Sub(cut), time.Since(freed))
		if wait := time.Since(freed); wait < 4900*time.Millisecond || wait > 6*time.Second {
			t.Errorf("taken %s after it was free, with a lock delay of 5s", wait)
		}
		if now := next.lockState("k"); now.LockIndex != fence+1 || now.Session != second {
			t.Errorf("fence %d, then %+v", fence, now)
		}
		c.Heal()
		c.WaitStable()
		c.Eventually("the old agent reaches the leader", func() bool { return old.Request("GET", "/v1/kv/k", "").OK() })
		write := fmt.Sprintf(`[{"KV": {"Verb": "check-session", "Key": "k", "Session": %q}}, {"KV": {"Verb": "set", "Key": "register", "Value": "eA=="}}]`, first)
		if a := old.Request("PUT", "/v1/txn", write); a.Status != http.StatusConflict || !strings.Contains(a.Body, "failed session check") {
			t.Errorf("%d %s", a.Status, a.Body)
		}
		if old.renew(first) || old.acquire("k", first) {
			t.Error("the old session is back")
		}
	})
}

// A node failure releases or deletes its locked keys in one commit, and the lock delay survives a leader change.
func TestNodeDeathWithLockDelay(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		dying, other := c.Node("c1"), c.Node("c2")
		release := dying.session(`{"LockDelay": "20s"}`)
		remove := dying.session(`{"LockDelay": "20s", "Behavior": "delete"}`)
		for i := range 3 {
			if !dying.acquire(fmt.Sprintf("release/%d", i), release) || !dying.acquire(fmt.Sprintf("delete/%d", i), remove) {
				t.Fatal("not locked")
			}
		}
		contender := other.session(`{"LockDelay": "0s"}`)
		dying.Kill()
		start := time.Now()
		other.awaitSessionEnd(release, start)
		ended := time.Now()
		var all []struct {
			Session     string
			ModifyIndex uint64
		}
		if err := json.Unmarshal([]byte(other.Get("/v1/kv/release?recurse&consistent")), &all); err != nil || len(all) != 3 {
			t.Fatalf("%v, %v", all, err)
		}
		for _, e := range all {
			if e.Session != "" || e.ModifyIndex != all[0].ModifyIndex {
				t.Errorf("not in one commit: %+v", all)
			}
		}
		if a := other.Request("GET", "/v1/kv/delete?recurse&consistent", ""); a.Status != http.StatusNotFound {
			t.Errorf("%d %s", a.Status, a.Body)
		}
		leader := c.Leader()
		leader.Crash()
		c.Eventually("the locks are taken", func() bool { return other.acquire("release/0", contender) && other.acquire("delete/0", contender) })
		if wait := time.Since(ended); wait < 19*time.Second || wait > 22*time.Second {
			t.Errorf("taken %s after the session's end, with a lock delay of 20s", wait)
		}
		if got := other.lockState("release/0").LockIndex; got != 2 {
			t.Errorf("LockIndex %d", got)
		}
		leader.Start()
		c.WaitStable()
	})
}

// On every agent, read-only transactions honor the consistency mode, and failed transactions write nothing.
func TestTransactionsEverywhere(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		read := `[{"KV": {"Verb": "get", "Key": "a"}}, {"KV": {"Verb": "get-tree", "Key": "a"}}]`
		for i, n := range c.Running() {
			value := fmt.Sprintf("%q", []string{"MA==", "MQ==", "Mg==", "Mw=="}[i])
			if a := n.Request("PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "a", "Value": `+value+`}}]`); !a.OK() {
				t.Fatalf("%s: %d %s", n.Name, a.Status, a.Body)
			}
			half := `[{"KV": {"Verb": "set", "Key": "half", "Value": "eA=="}}, {"KV": {"Verb": "check-index", "Key": "a", "Index": 1}}]`
			if a := n.Request("PUT", "/v1/txn", half); a.Status != http.StatusConflict || !strings.Contains(a.Body, `"OpIndex":1`) {
				t.Errorf("%s: %d %s", n.Name, a.Status, a.Body)
			}
			if v, err := n.Value("half", "consistent"); v != "" || err != nil {
				t.Errorf("a failed transaction was partly applied: %q, %v", v, err)
			}
			for _, reader := range c.Running() {
				for _, mode := range freshModes {
					a := reader.Request("PUT", "/v1/txn?"+mode, read)
					if !a.OK() || strings.Count(a.Body, `"Value":`+value) != 2 || !strings.Contains(a.Body, `"KnownLeader":true`) {
						t.Errorf("written at %s, read at %s with mode %q: %d %s", n.Name, reader.Name, mode, a.Status, a.Body)
					}
				}
			}
		}
		isolated := c.Follower()
		c.Cut(isolated)
		c.Leader().Put("a", "new")
		c.Eventually("the isolated server has no leader", func() bool {
			a := isolated.Request("PUT", "/v1/txn?stale", read)
			return a.OK() && strings.Count(a.Body, `"Value":"Mw=="`) == 2 && strings.Contains(a.Body, `"KnownLeader":false`) &&
				a.Header.Get("X-Consul-Knownleader") == "false"
		})
		for _, mode := range freshModes {
			if a := isolated.Request("PUT", "/v1/txn?"+mode, read); a.Status != http.StatusInternalServerError || !strings.HasPrefix(a.Body, "No cluster leader") {
				t.Errorf("cut off, mode %q: %d %s", mode, a.Status, a.Body)
			}
		}
		if a := isolated.Request("PUT", "/v1/txn?stale&consistent", read); a.Status != http.StatusBadRequest {
			t.Errorf("both modes: %d %s", a.Status, a.Body)
		}
	})
}
