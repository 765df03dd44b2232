package testcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"
)

// requestTimeout limits each request, in fake time.
const requestTimeout = 30 * time.Second

// A Response is the result of an HTTP request.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// OK reports whether the status is 200.
func (a Response) OK() bool { return a.Status == http.StatusOK }

// Request calls the agent's HTTP API.
func (n *Node) Request(method, path, body string) Response {
	return n.requestWithin(requestTimeout, method, path, body)
}

func (n *Node) requestWithin(timeout time.Duration, method, path, body string) Response {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, r)
	return Response{w.Code, w.Header(), w.Body.String()}
}

// countFailures sends requests a second apart, each with a timeout of 800 ms, and counts those whose status is not want.
func (n *Node) countFailures(times int, method, path string, want int) (failed int) {
	for range times {
		if n.requestWithin(800*time.Millisecond, method, path, "").Status != want {
			failed++
		}
		n.cluster.Sleep(time.Second)
	}
	return failed
}

// Get returns the response body of a GET request.
func (n *Node) Get(path string) string { return n.Request("GET", path, "").Body }

// Put writes a key and fails the test if the write fails.
func (n *Node) Put(key, value string) {
	n.cluster.Helper()
	if a := n.Request("PUT", "/v1/kv/"+key, value); !a.OK() || strings.TrimSpace(a.Body) != "true" {
		n.cluster.Fatalf("put %s at %s: %d %s\n%s", key, n.Name, a.Status, a.Body, n.cluster.logs())
	}
}

// PutWithRetry retries a write until it is acknowledged. A response can be lost when a server fails.
func (n *Node) PutWithRetry(key, value string) {
	n.cluster.Helper()
	n.cluster.Eventually("a write succeeds", func() bool { return n.Request("PUT", "/v1/kv/"+key, value).OK() })
}

// Value reads a key and returns "" if it does not exist. mode is "", "stale" or "consistent".
func (n *Node) Value(key, mode string) (string, error) {
	a := n.Request("GET", "/v1/kv/"+key+"?raw&"+mode, "")
	switch a.Status {
	case http.StatusOK:
		return a.Body, nil
	case http.StatusNotFound:
		return "", nil
	}
	return "", fmt.Errorf("%d %s", a.Status, a.Body)
}

// A peer is a member or a server as the API lists it.
type peer struct {
	Name   string // of a member
	Node   string // of a server
	Status int
	Leader bool
	Voter  bool
}

// alive is the gossip status of a live member.
const alive = 1

// seesAlive reports whether the agent's live members are exactly the given agents.
func (n *Node) seesAlive(others []*Node) bool {
	var members []peer
	if json.Unmarshal([]byte(n.Get("/v1/agent/members")), &members) != nil {
		return false
	}
	live := map[string]bool{}
	for _, m := range members {
		if m.Status == alive {
			live[m.Name] = true
		}
	}
	for _, o := range others {
		if !live[o.Name] {
			return false
		}
	}
	return len(live) == len(others)
}

// Voters returns the names of the voters, according to the leader.
func (c *Cluster) Voters() []string { return c.Leader().voters() }

// voters returns the names of the voters in this server's cluster.
func (n *Node) voters() []string {
	var config struct{ Servers []peer }
	if json.Unmarshal([]byte(n.Get("/v1/operator/raft/configuration")), &config) != nil {
		return nil
	}
	var out []string
	for _, s := range config.Servers {
		if s.Voter {
			out = append(out, s.Node)
		}
	}
	return out
}

// checkReplicas waits until all servers hold the same state.
func (c *Cluster) checkReplicas() {
	c.Helper()
	for _, path := range []string{"/v1/kv/?recurse&stale", "/v1/catalog/nodes?stale", "/v1/health/state/any?stale", "/v1/session/list?stale"} {
		c.Eventually("all servers agree on "+path, func() bool {
			want := ""
			for _, n := range c.Running() {
				if !n.Server {
					continue
				}
				got := n.Get(path)
				if want != "" && got != want {
					return false
				}
				want = got
			}
			return true
		})
	}
}
