package testcluster

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"lictor/kv/history"
)

func TestKVHistoryRecordsEveryKindOfWrite(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		must := func(method, path, body string) string {
			a := client.Request(method, path, body)
			if !a.OK() {
				c.Fatalf("%s %s: %+v", method, path, a)
			}
			return a.Body
		}
		expect := func(want string) {
			c.Helper()
			var h history.Key
			err := json.Unmarshal([]byte(must("GET", "/v1/kv/app/a?history", "")), &h)
			var got []string
			for _, r := range h.Revisions {
				got = append(got, r.Op+":"+string(r.Value))
			}
			if err != nil || strings.Join(got, " ") != want {
				c.Fatalf("history is %q, want %q: %v", got, want, err)
			}
		}
		client.Put("app/a", "old")
		must("PUT", "/v1/kv-history/settings/app/", `{"MaxAge": "1m"}`)
		must("PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "app/a", "Value": "dHhu"}}]`)
		client.Request("PUT", "/v1/txn", `[{"KV": {"Verb": "delete", "Key": "app/a"}}, {"KV": {"Verb": "get", "Key": "missing"}}]`)
		client.Request("DELETE", "/v1/kv/app/a?history", "")
		expect("set:txn initial:old")
		must("DELETE", "/v1/kv/?recurse", "")
		must("PUT", "/v1/kv/app/a?ttl=1s", "ttl")
		c.Sleep(5 * time.Second)
		for _, behavior := range []string{"release", "delete"} {
			id := client.session(`{"LockDelay": "0s", "Behavior": "` + behavior + `"}`)
			must("PUT", "/v1/kv/app/a?acquire="+id, "lock")
			must("PUT", "/v1/session/destroy/"+id, "")
		}
		const all = "delete: set:lock expire: set:ttl delete: set:txn initial:old"
		expect(all)

		saved := must("GET", "/v1/snapshot", "")
		must("DELETE", "/v1/kv-history/revisions/app/a", "")
		expect("")
		must("PUT", "/v1/snapshot", saved)
		c.Sleep(5 * time.Second)
		expect(all)
		c.Sleep(75 * time.Second)
		expect("")
		client.Put("app/a", "compared between replicas when the test ends")
	})
}
