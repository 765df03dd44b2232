package testcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog/timeline"
)

func (n *Node) mustChange(path, body string) string {
	n.cluster.Helper()
	a := n.Request("PUT", path, body)
	if !a.OK() {
		n.cluster.Fatalf("PUT %s: %d %s", path, a.Status, a.Body)
	}
	return a.Body
}

// expectHealthHistory compares the events of a query, oldest first.
func (n *Node) expectHealthHistory(query string, want ...string) {
	n.cluster.Helper()
	var got []string
	for _, e := range slices.Backward(decodeJSON[[]timeline.Event](n.cluster, n.Get("/v1/health/history?"+query))) {
		got = append(got, strings.Join(strings.Fields(fmt.Sprintln(e.Type, e.CheckID, e.From, e.To)), " "))
	}
	if !slices.Equal(got, want) {
		n.cluster.Fatalf("%s at %s:\n got %q\nwant %q", query, n.Name, got, want)
	}
}

func TestHealthHistoryRecordsEveryPath(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, `health_history { max_age = "2m" }`, func(c *Cluster) {
		client := c.Node("c1")
		client.expectHealthHistory("node=c1", "register", "register serfHealth passing")
		client.mustChange("/v1/catalog/register", `{"Node": "db", "Address": "192.0.2.1", "Checks": [{"Name": "tcp", "Status": "passing"},
			{"Name": "monitor", "Type": "session", "Definition": {"SessionName": "esm"}}]}`)
		c.Sleep(10 * time.Second)
		client.mustChange("/v1/session/create", `{"Node": "db", "Name": "esm", "NodeChecks": ["tcp"]}`)
		const fail = `{"Check": {"Verb": "set", "Check": {"Node": "db", "CheckID": "tcp", "Name": "tcp", "Status": "critical"}}}`
		client.Request("PUT", "/v1/txn", `[`+fail+`, {"KV": {"Verb": "get", "Key": "missing"}}]`)
		client.expectHealthHistory("node=db&since=5s", "transition monitor critical passing")

		path := "/v1/health/history?node=db&limit=2&since=1h"
		index, blocked := client.Request("GET", path, "").Header.Get("X-Consul-Index"), make(chan Response)
		go func() { blocked <- client.Request("GET", fmt.Sprint(path, "&index=", index), "") }()
		c.Sleep(time.Second)
		client.mustChange("/v1/txn", `[`+fail+`]`)
		if a := <-blocked; a.Header.Get("X-Consul-Index") == index || strings.Count(a.Body, `"To":"critical"`) != 2 {
			c.Errorf("blocking query: %+v", a)
		}
		failures := []string{"transition tcp passing critical", "transition monitor passing critical"}
		client.expectHealthHistory("node=db&since=500ms", failures...)

		saved := client.Get("/v1/snapshot")
		client.mustChange("/v1/catalog/deregister", `{"Node": "db"}`)
		client.expectHealthHistory("node=db&type=deregister", "deregister monitor critical", "deregister tcp critical", "deregister")
		client.mustChange("/v1/snapshot", saved)
		c.Sleep(150 * time.Second)
		client.expectHealthHistory("node=db", failures...)
		client.expectHealthHistory("node=db&latest&stale", failures...)
		for _, query := range []string{"limit=0", "limit=1001", "cursor=x", "since=-1h", "type=x", "latest=x", "peer=x"} {
			if a := client.Request("GET", "/v1/health/history?"+query, ""); a.Status != 400 {
				c.Errorf("%s: %+v", query, a)
			}
		}
	})
}

// A slow disk widens the time between the first election and the start of the history.
func TestHealthHistoryHasTheFirstRegistration(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		n := c.Add("s1", true, "bootstrap = true")
		n.Disk.SetDelay(50 * time.Millisecond)
		for !n.Request("PUT", "/v1/catalog/register", `{"Node": "first", "Address": "192.0.2.1"}`).OK() {
			c.Sleep(time.Millisecond)
		}
		n.Disk.SetDelay(0)
		n.expectHealthHistory("node=first", "register")
	})
}
