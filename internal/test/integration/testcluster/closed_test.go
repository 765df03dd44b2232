package testcluster

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/linger"
)

// halfClosed serves a request whose client has already closed its side of the connection.
func (n *Node) halfClosed(method, path, body string) Response {
	conn, closeConn := context.WithCancel(context.Background())
	closeConn()
	ctx, kind, w := new(linger.Context), linger.Write, httptest.NewRecorder()
	if method == "GET" {
		kind = linger.Read
	}
	ctx.Start(conn, new(linger.Group), "", kind)
	defer ctx.End()
	n.Handler().ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body)))
	return Response{w.Code, w.Header(), w.Body.String()}
}

func TestHalfClosedRequestsAreAnswered(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, aclDenyConfig, func(c *Cluster) {
		c.Eventually("ACLs are initialized", func() bool { return c.Leader().Request("GET", "/v1/acl/tokens", "").OK() })
		for _, n := range c.Running() {
			for _, r := range [][3]string{
				{"PUT", "/v1/kv/large", strings.Repeat("x", 400<<10)},
				{"GET", "/v1/kv/large?consistent"},
				{"GET", "/v1/kv-search/?q=x"},
				{"PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "a"}}, {"KV": {"Verb": "get-tree", "Key": "l"}}]`},
				{"PUT", "/v1/session/create"},
				{"PUT", "/v1/agent/service/register", `{"Name": "web"}`},
				{"POST", "/v1/query", `{"Name": "` + n.Name + `", "Service": {"Service": "web"}}`},
				{"GET", "/v1/query/" + n.Name + "/execute"},
			} {
				if a := n.halfClosed(r[0], r[1], r[2]); !a.OK() {
					t.Errorf("%s %s at %s: %d %.200s", r[0], r[1], n.Name, a.Status, a.Body)
				}
			}
			start := time.Now()
			if a := n.halfClosed("GET", "/v1/kv/a?index=999999", ""); a.OK() || time.Since(start) >= linger.Grace {
				t.Errorf("blocking query at %s: %d after %v", n.Name, a.Status, time.Since(start))
			}
		}
	})
}

func TestClosedWriteDoesNotWaitForLeader(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		c.cutFromServers(c.Node("s1"))
		c.cutFromServers(c.Node("s2"))
		c.Sleep(20 * time.Second)
		for _, n := range c.Running() {
			start := time.Now()
			if a := n.halfClosed("PUT", "/v1/kv/late", n.Name); a.OK() || time.Since(start) > linger.Grace {
				t.Errorf("at %s: %d after %v", n.Name, a.Status, time.Since(start))
			}
		}
		c.Heal()
		c.WaitStable()
		if a := c.Leader().Request("GET", "/v1/kv/late?raw", ""); a.Status != http.StatusNotFound {
			t.Errorf("a write was applied after the election: %d %s", a.Status, a.Body)
		}
	})
}
