package testcluster

import (
	"net/http"
	"testing"
	"time"
)

// expectRetryAfter repeats a request until it is refused, and checks that it succeeds after the wait, but not a second earlier.
func (n *Node) expectRetryAfter(method, path string, seconds int) {
	c := n.cluster
	c.Helper()
	r := n.Request(method, path, "")
	if r.Status != http.StatusTooManyRequests {
		r = n.Request(method, path, "")
	}
	wait, _ := time.ParseDuration(r.Header.Get("Retry-After") + "s")
	if r.Status != http.StatusTooManyRequests || wait != time.Duration(seconds)*time.Second {
		c.Errorf("%s %s at %s: status %d with Retry-After %v, want %d s", method, path, n.Name, r.Status, wait, seconds)
	}
	c.Sleep(wait - time.Second)
	n.expectResponse(method+" "+path, "", http.StatusTooManyRequests, "")
	c.Sleep(time.Second)
	n.expectResponse(method+" "+path, "", http.StatusOK, "")
}

func TestRetryAfterIsTheWaitForAllQuotas(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		c.Leader().Put("a", "")
		c.Leader().putOK("/v1/operator/quota/a", `{"MaxWriteRate": 0.5, "MaxReadRate": 0.25}`)
		c.Leader().putOK("/v1/operator/quota/b", `{"MaxWriteRate": 0.1}`)
		c.Leader().putOK("/v1/operator/quota/c", `{"MaxWriteRate": 0.001, "Mode": "report"}`)
		c.Sleep(time.Second)
		for _, n := range []*Node{c.Leader(), c.Follower(), c.Node("c1")} {
			n.expectRetryAfter("PUT", "/v1/kv/a", 10)
			n.expectRetryAfter("GET", "/v1/kv/a", 4)
			c.Sleep(10 * time.Second)
		}
	})
}

func TestRetryAfterIsTheWaitForRequestLimits(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, `limits { request_limits { mode = "enforcing" write_rate = 0.2 source_write_rate = 0.125 } }`, func(c *Cluster) {
		c.Leader().expectRetryAfter("PUT", "/v1/kv/a", 8)
	})
}
