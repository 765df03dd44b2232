package testcluster

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// DNS answers NXDOMAIN for "No path to datacenter", and resolvers cache that.
func TestOtherDatacentersAreUnreachableUntilTheCutoverJoinsTheWAN(t *testing.T) {
	t.Parallel()
	const unreachable, unknown = "Remote DC has no server currently reachable", "No path to datacenter"
	var snapshot string
	Run(t, 1, 0, "", func(c *Cluster) { snapshot = c.Leader().Get("/v1/snapshot") })
	for _, ending := range []string{"join", "timeout"} {
		Run(t, 0, 0, "", func(c *Cluster) {
			s := c.Add("s1", true, "bootstrap_expect = 1 await_restore = true")
			expect := func(datacenter, want string) {
				c.Helper()
				for _, path := range []string{"/v1/health/service/web?stale&dc=", "/v1/operator/raft/configuration?dc="} {
					if a := s.Request(http.MethodGet, path+datacenter, ""); a.Status < 500 || !strings.Contains(a.Body, want) {
						c.Errorf("%s: %s%s: got %d %s, want %q", ending, path, datacenter, a.Status, a.Body, want)
					}
				}
			}
			c.Eventually("the restore", func() bool { return s.Request(http.MethodPut, "/v1/snapshot?initial", snapshot).OK() })
			c.Sleep(time.Minute)
			expect("dc2", unreachable)
			if ending == "join" {
				remote := c.Add("remote", true, `datacenter = "dc2" bootstrap_expect = 1`)
				s.putOK("/v1/agent/join/"+remote.Addr+"?wan=1", "")
				c.Eventually("dc2", func() bool { return s.Request(http.MethodGet, "/v1/catalog/nodes?dc=dc2", "").OK() })
				expect("dc3", unknown)
				remote.Kill()
				return
			}
			c.Sleep(5 * time.Minute)
			expect("dc2", unknown)
		})
	}
}
