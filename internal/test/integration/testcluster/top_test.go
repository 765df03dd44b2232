package testcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/top"
)

// requestFrom sends a request from a source address, which may stay open until ctx ends.
func (n *Node) requestFrom(ctx context.Context, source, method, path, body string) {
	r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	r.RemoteAddr = source + ":4000"
	n.Handler().ServeHTTP(httptest.NewRecorder(), r)
}

func (n *Node) topReport(query string) (report top.Report) {
	n.cluster.Helper()
	a := n.Request("GET", "/v1/operator/top?"+query, "")
	if err := json.Unmarshal([]byte(a.Body), &report); err != nil {
		n.cluster.Fatalf("top at %s: %d %s", n.Name, a.Status, a.Body)
	}
	return report
}

func topRow(rows []top.Row, name string) top.Row {
	for _, r := range rows {
		if r.Name == name {
			return r
		}
	}
	return top.Row{}
}

func (c *Cluster) expectTopRow(rows []top.Row, name string, requests, writes, blocking uint64) {
	c.Helper()
	if r := topRow(rows, name); r.Requests != requests || r.Writes != writes || r.Blocking != blocking {
		c.Errorf("%s: want %d requests, %d writes and %d blocking in %+v", name, requests, writes, blocking, rows)
	}
}

func TestTopCountsEachRequestOnce(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		for i, n := range []*Node{client, c.Follower(), c.Leader()} {
			source := fmt.Sprint("198.51.100.", i+1)
			for range 5 {
				n.requestFrom(c.Context(), source, "PUT", "/v1/kv/app/config/key", strings.Repeat("x", 1000))
				n.requestFrom(c.Context(), source, "GET", "/v1/kv/app/config/key", "")
			}
			n.requestFrom(c.Context(), source, "GET", "/v1/health/service/Web", "")
		}
		client.requestFrom(c.Context(), "198.51.100.9", "GET", "/v1/kv/app/config/key", "") // the agent has cached this result
		query, _ := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).Pack()
		c.Follower().ExchangeDNS(c.Context(), query)

		report := client.topReport("limit=100")
		for i := range 3 {
			c.expectTopRow(report.Sources, fmt.Sprint("198.51.100.", i+1), 11, 5, 0)
		}
		c.expectTopRow(report.Sources, "198.51.100.9", 1, 0, 0)
		c.expectTopRow(report.KeyPrefixes, "app/config/", 31, 15, 0)
		c.expectTopRow(report.Operations, "KV.Put", 15, 15, 0)
		c.expectTopRow(report.Operations, "DNS", 1, 0, 0)
		c.expectTopRow(report.Services, "web", 4, 0, 0)
		for _, internal := range []string{"Raft.ReadIndex", "Operator.LogStats", "Servers.Leader", top.Unknown} {
			c.expectTopRow(report.Operations, internal, 0, 0, 0)
		}
		if r := topRow(report.Agents, "c1"); r.Requests < 12 {
			c.Errorf("agents: %+v", report.Agents)
		}
		if r := topRow(report.KeyPrefixes, "app/config/"); r.Bytes < 25_000 || r.Bytes > 45_000 {
			c.Errorf("15 writes and 16 reads of 1,000 bytes: %+v", r)
		}
		c.Sleep(time.Minute)
		c.expectTopRow(client.topReport("").KeyPrefixes, "app/config/", 0, 0, 0)
	})
}

func TestTopCountsForeignRequestsInBothDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 1, "", func(f *Federation) {
		f.DC(1).Follower().requestFrom(f.DC(1).Context(), "198.51.100.1", "PUT", "/v1/kv/far/key?dc=dc2", "x")
		f.DC(1).Follower().requestFrom(f.DC(1).Context(), "198.51.100.1", "GET", "/v1/kv/far/key?dc=dc2", "")
		for _, query := range []string{"limit=100", "limit=100&dc=dc2"} {
			report := f.DC(1).Leader().topReport(query)
			f.DC(1).expectTopRow(report.Sources, "198.51.100.1", 2, 1, 0)
		}
	})
}

func TestTopAndGaugeCountStreams(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "", func(f *Federation) {
		c := f.DC(1)
		server, client := c.Leader(), c.Running()[1]
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		for _, tc := range []struct {
			at    *Node
			path  string
			gauge int // for ten requests, on the agent that received them
			top   uint64
		}{
			{server, "/v1/kv/p0/k?index=999999", 10, 10},
			{server, "/v1/watch?key=p1/a&key=p1/b", 20, 20},
			{server, "/v1/kv/p2/k?index=999999&dc=dc2", 10, 10},
			{client, "/v1/kv/p3/k?index=999999", 10, 1}, // they share one stream
			{client, "/v1/watch?key=p4/a", 10, 1},
		} {
			before := tc.at.streamCount()
			for range 10 {
				go tc.at.requestFrom(ctx, "198.51.100.1", "GET", tc.path, "")
			}
			c.Sleep(time.Second)
			if got := tc.at.streamCount() - before; got != tc.gauge {
				c.Errorf("%s at %s: the gauge rose by %d, want %d", tc.path, tc.at.Name, got, tc.gauge)
			}
			prefix := tc.path[strings.Index(tc.path, "p"):][:3]
			if rows := client.topReport("sort=blocking").KeyPrefixes; topRow(rows, prefix).Blocking != tc.top {
				c.Errorf("%s at %s: want %d blocking in %+v", tc.path, tc.at.Name, tc.top, rows)
			}
		}
		cancel()
		c.Sleep(time.Second)
		report := client.topReport("")
		c.expectTopRow(report.KeyPrefixes, "p0/", 10, 0, 0)
		c.expectTopRow(report.KeyPrefixes, "p1/", 10, 0, 0)
	})
}

func TestTopShowsOnlyReadableNames(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, aclDenyConfig, func(c *Cluster) {
		viewer := c.tokenWith(`operator = "read" key_prefix "open/" { policy = "read" } service "web" { policy = "read" } node "c1" { policy = "read" }`)
		other := c.tokenWith(`key_prefix "" { policy = "read" }`)
		client := c.Node("c1")
		for _, n := range []*Node{client, c.Follower()} {
			n.Put("open/key", "x")
			n.Put("private/key", "x")
			n.Get("/v1/health/service/web?token=" + viewer)
			n.Get("/v1/health/service/private-service")
			n.Request("PUT", "/v1/kv/denied/key?token="+other, "x")
			n.Get("/v1/kv/denied/key?token=mistyped-secret")
		}
		if a := client.Request("GET", "/v1/operator/top?token="+other, ""); a.Status != 403 {
			c.Errorf("without operator:read: %d %s", a.Status, a.Body)
		}
		all := client.topReport("limit=100")
		c.expectTopRow(all.KeyPrefixes, "denied/", 4, 2, 0)
		if topRow(all.Tokens, top.Unknown).Requests < 2 { // the agent token is unknown too until ACLs are initialized
			c.Errorf("unknown tokens are missing from %+v", all.Tokens)
		}
		for _, secret := range []string{viewer, other, managementToken, "mistyped-secret"} {
			if strings.Contains(fmt.Sprint(all), secret) {
				c.Errorf("the report has the secret %s", secret)
			}
		}

		seen := client.topReport("limit=100&token=" + viewer)
		c.expectTopRow(seen.KeyPrefixes, "open/", 2, 2, 0)
		c.expectTopRow(seen.KeyPrefixes, top.Hidden, 6, 4, 0)
		c.expectTopRow(seen.Services, "web", 2, 0, 0)
		if len(seen.KeyPrefixes) != 2 || len(seen.Services) != 2 || len(seen.Agents) != 2 || topRow(seen.Agents, "c1").Requests == 0 {
			c.Errorf("want one readable and one hidden row in each of %+v, %+v and %+v", seen.KeyPrefixes, seen.Services, seen.Agents)
		}
		var self struct{ AccessorID string }
		if err := json.Unmarshal([]byte(client.Get("/v1/acl/token/self?token="+viewer)), &self); err != nil {
			c.Fatal(err)
		}
		for _, r := range seen.Tokens {
			if r.Name != self.AccessorID && r.Name != top.Unknown && (r.Name != top.Hidden || r.Description != "") {
				c.Errorf("another token is visible: %+v", r)
			}
		}
		if topRow(seen.Tokens, self.AccessorID).Requests < 2 {
			c.Errorf("the caller's own token is missing from %+v", seen.Tokens)
		}
	})
}

func TestTopWorksWithoutLeader(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, aclDenyConfig, func(c *Cluster) {
		c.tokenWith(`operator = "read"`) // waits for the ACL system
		survivor := c.Follower()
		survivor.Put("before/key", "x")
		for _, n := range c.servers() {
			if n != survivor {
				n.Kill()
				defer n.Start()
			}
		}
		c.Sleep(20 * time.Second)
		start := time.Now()
		report := survivor.topReport("")
		c.expectTopRow(report.KeyPrefixes, "before/", 1, 1, 0)
		if len(report.Servers) != 3 || time.Since(start) > 3*time.Second {
			c.Errorf("servers %+v after %s", report.Servers, time.Since(start))
		}
		for _, s := range report.Servers {
			if (s.Error == "") != (s.Name == survivor.Name) {
				c.Errorf("server %+v, but only %s runs", s, survivor.Name)
			}
		}
		for _, query := range []string{"sort=size", "limit=0", "limit=101", "limit=x"} {
			if a := survivor.Request("GET", "/v1/operator/top?"+query, ""); a.Status != 400 {
				c.Errorf("%s: %d %s", query, a.Status, a.Body)
			}
		}
	})
}
