//go:build unix

package testcluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A singletonFixture gives every client agent the same watch, whose handler appends its input to a file.
type singletonFixture struct {
	*Cluster
	file string
}

func startSingleton(c *Cluster, dir, query string) singletonFixture {
	f := singletonFixture{c, filepath.Join(dir, "runs")}
	for _, n := range c.Running() {
		if !n.Server {
			n.Settings = fmt.Sprintf(`watches = [{ %s singleton = true args = ["sh", "-c", "cat >> %s"] }]`, query, f.file)
			n.putOK("/v1/agent/reload", "")
		}
	}
	return f
}

// holder waits until an agent reports in its metrics that it holds the lock.
func (f singletonFixture) holder() (holder *Node) {
	f.Helper()
	f.Eventually("an agent holds the lock", func() bool {
		for _, n := range f.Running() {
			var metrics struct {
				Gauges []struct {
					Name  string
					Value float64
				}
			}
			_ = json.Unmarshal([]byte(n.Get("/v1/agent/metrics")), &metrics)
			for _, g := range metrics.Gauges {
				if strings.HasSuffix(g.Name, "watch.singleton.held") && g.Value == 1 {
					holder = n
				}
			}
		}
		return holder != nil
	})
	return holder
}

// expectRuns waits for a time, then compares the values or event payloads of all runs so far.
func (f singletonFixture) expectRuns(after time.Duration, want ...string) {
	f.Helper()
	f.Sleep(after)
	text, _ := os.ReadFile(f.file)
	var got []string
	for line := range strings.Lines(string(text)) {
		var rows []struct{ Value, Payload []byte }
		if err := json.Unmarshal([]byte(line), &rows); err != nil {
			f.Fatal(err)
		}
		run := ""
		for _, row := range rows {
			run += string(row.Value) + string(row.Payload)
		}
		got = append(got, run)
	}
	if !slices.Equal(got, want) {
		f.Fatalf("the handler ran for %q, want %q", got, want)
	}
}

func TestSingletonWatchTakeover(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	Run(t, 1, 3, "", func(c *Cluster) {
		server := c.Node("s1")
		server.Put("k", "a")
		f := startSingleton(c, dir, `type = "keyprefix" prefix = "/"`) // includes the lock key
		f.expectRuns(15*time.Second, "a")

		stopped := f.holder()
		stopped.Shutdown()
		f.expectRuns(3*time.Second, "a")
		server.Put("k", "b")
		f.expectRuns(time.Second, "a", "b")
		stopped.Start()

		f.Sleep(10 * time.Second)
		killed := f.holder()
		killed.Kill()
		server.Put("k", "c") // during the handover
		f.expectRuns(25*time.Second, "a", "b", "c")
		killed.Start()

		f.Sleep(10 * time.Second)
		c.Cut(f.holder())
		server.Put("k", "d")
		f.expectRuns(25*time.Second, "a", "b", "c", "d")
		c.Heal()
		f.expectRuns(time.Minute, "a", "b", "c", "d")

		reloaded := f.holder()
		reloaded.Settings = ""
		reloaded.putOK("/v1/agent/reload", "")
		server.Put("k", "e")
		f.expectRuns(3*time.Second, "a", "b", "c", "d", "e")
	})
}

func TestSingletonEventWatch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	Run(t, 1, 2, "", func(c *Cluster) {
		f := startSingleton(c, dir, `type = "event"`)
		f.expectRuns(15*time.Second, "")
		c.Node("s1").putOK("/v1/event/fire/deploy", "a")
		f.expectRuns(3*time.Second, "", "a")
		f.holder().Kill()
		c.Node("s1").putOK("/v1/event/fire/deploy", "b")
		f.expectRuns(25*time.Second, "", "a", "b")
	})
}

func TestSingletonWatchReportsFullQuota(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	Run(t, 1, 1, "", func(c *Cluster) {
		server, client := c.Node("s1"), c.Node("c1")
		server.Put("k", "a")
		server.Put("alerts/other", "")
		server.putOK("/v1/operator/quota/team", `{"KeyPrefix": "alerts/", "MaxKeys": 1}`)
		for path, body := range map[string]string{"/v1/kv/alerts/new": "", "/v1/txn": `[{"KV": {"Verb": "set", "Key": "alerts/new"}}]`} {
			h := client.Request("PUT", path, body).Header
			if h.Get("X-Lictor-Error-Reason") != "quota_exceeded" || h.Get("X-Lictor-Error-Subject") != "team" {
				t.Errorf("%s: headers %v", path, h)
			}
		}
		f := startSingleton(c, dir, `type = "keyprefix" prefix = "k" singleton_key = "alerts/lock"`)
		f.expectRuns(5 * time.Second)
		if log := client.log.String(); !strings.Contains(log, `quota \"team\" refused a request for the lock`) {
			c.Fatalf("the log does not name the quota:\n%s", log)
		}
		server.putOK("/v1/operator/quota/team", `{"KeyPrefix": "alerts/", "MaxKeys": 2}`)
		f.expectRuns(20*time.Second, "a")
	})
}

func TestSingletonWatchWithoutPermission(t *testing.T) {
	t.Parallel()
	const root = "00000000-aaaa-4aaa-8aaa-000000000001"
	dir := t.TempDir()
	Run(t, 1, 1, fmt.Sprintf(`session_ttl_min = "15s" acl { enabled = true default_policy = "deny" tokens { initial_management = %q default = %[1]q } }`, root), func(c *Cluster) {
		server, rules := c.Node("s1"), `key_prefix "" { policy = "read" } session "c1" { policy = "write" }`
		var policy struct{ ID string }
		var token struct{ SecretID string }
		_ = json.Unmarshal([]byte(server.putOK("/v1/acl/policy", fmt.Sprintf(`{"Name": "watch", "Rules": %q}`, rules))), &policy)
		_ = json.Unmarshal([]byte(server.putOK("/v1/acl/token", `{"Policies": [{"Name": "watch"}]}`)), &token)
		server.Put("k", "a")
		f := startSingleton(c, dir, fmt.Sprintf(`type = "keyprefix" prefix = "k" singleton_key = "alerts/lock" token = %q`, token.SecretID))
		f.expectRuns(5 * time.Second)
		if log := c.Node("c1").log.String(); !strings.Contains(log, "singleton watch needs key:write on") {
			c.Fatalf("the log does not name the missing rule:\n%s", log)
		}
		server.putOK("/v1/acl/policy/"+policy.ID, fmt.Sprintf(`{"Name": "watch", "Rules": %q}`, rules+` key "alerts/lock" { policy = "write" }`))
		f.expectRuns(20*time.Second, "a")
	})
}

func TestSingletonWatchLogsEveryKindOfQuota(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{
		`"KeyPrefix": "lictor/", "MaxBytes": 1`, `"KeyPrefix": "lictor/", "MaxBytes": 60`, // refuse the key, and the checkpoint
		`"MaxWriteRate": 0.001`, `"MaxWriteRate": 1`, `"MaxReadRate": 0.001`, `"MaxReadRate": 1`,
	} {
		dir := t.TempDir()
		Run(t, 1, 1, "", func(c *Cluster) {
			c.Leader().Put("k", "a")
			c.Leader().putOK("/v1/operator/quota/team", "{"+limit+"}")
			f := startSingleton(c, dir, `type = "keyprefix" prefix = "k"`)
			c.Sleep(15 * time.Second)
			logged := slices.ContainsFunc(strings.Split(c.Node("c1").log.String(), "\n"), func(line string) bool {
				return strings.Contains(line, "singleton watch failed") && strings.Contains(line, `quota \"team\"`)
			})
			if !logged {
				t.Errorf("%s: the log does not name the quota", limit)
			}
			if strings.HasSuffix(limit, `Rate": 1`) {
				f.expectRuns(30*time.Second, "a")
			}
		})
	}
}
