package testcluster

import (
	"strings"
	"sync"
	"testing"
	"time"
)

func TestRepeatedFetchCountsOnce(t *testing.T) {
	t.Parallel()
	for name, hcl := range map[string]string{
		"quota":          "",
		"request_limits": `limits { request_limits { mode = "enforcing" read_rate = 20 } }`,
		"rpc_rate":       `limits { rpc_rate = 20 rpc_max_burst = 20 }`,
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 1, 1, hcl, func(c *Cluster) {
				client := c.Node("c1")
				if hcl == "" {
					client.putOK("/v1/operator/quota/q", `{"AccessorID": "*", "MaxReadRate": 20}`)
				}
				client.Put("settings", strings.Repeat("x", 400_000))
				c.Net.Latency(20 * time.Millisecond)
				c.Sleep(2 * time.Second)
				var readers sync.WaitGroup
				start := time.Now()
				for range 18 {
					readers.Go(func() {
						if r := client.Request("GET", "/v1/kv/settings", ""); !r.OK() {
							t.Errorf("%d %s", r.Status, r.Body)
						}
					})
					c.Sleep(2 * time.Millisecond)
				}
				if readers.Wait(); time.Since(start) > 300*time.Millisecond { // the agent retries after a server's rate limit
					t.Errorf("the reads took %v", time.Since(start))
				}
			})
		})
	}
}
