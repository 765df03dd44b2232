//go:build e2e

package migration

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

// checkNewServersListedFirst starts a Consul client that lists the servers that await the restore before the old ones.
func checkNewServersListedFirst(c *cluster, old, servers []*agent) {
	for _, s := range servers {
		proccluster.Eventually(c, s.Name+" listens", func() error { _, err := s.Agent().Self(); return err })
	}
	a := c.newAgent("early", "client")
	a.Settings["retry_join"] = addrs(slices.Concat(servers, old), "serf_lan")
	a.start(c.consul)
	a.awaitACLs()
	proccluster.Eventually(c, a.Name+" resolves the service", resolver(a, 2))
	for _, s := range slices.Concat(servers, old, []*agent{a}) {
		members, err := s.Agent().Members(false)
		c.check(err)
		for _, m := range members {
			if strings.HasPrefix(m.Name, "new") != strings.HasPrefix(s.Name, "new") {
				c.Errorf("%s has the member %s", s.Name, m.Name)
			}
		}
	}
	c.check(a.Agent().Leave())
	c.ok(a.Wait(proccluster.Timeout))
}

// checkOldServersLeft waits until the clients know that the old servers are gone for good. One that is still suspected is leaving.
func checkOldServersLeft(c *cluster, clients []*agent) {
	const leaving, left = 2, 3
	for _, a := range clients {
		proccluster.Eventually(c, "the old servers have left on "+a.Name, func() error {
			members, err := a.Agent().Members(false)
			for _, m := range members {
				if strings.HasPrefix(m.Name, "old") && m.Status != leaving && m.Status != left {
					return fmt.Errorf("%s has status %d", m.Name, m.Status)
				}
			}
			return err
		})
	}
}

// quietQueries have results, some of them empty, that neither the load nor the cutover changes.
var quietQueries = []string{
	"config/service-defaults?", "config/service-defaults/db?", "config/service-router?", "connect/ca/roots?",
	"connect/intentions?",
	"health/service/db?", "health/service/web?", "catalog/service/db?", "kv/quiet/key?", "kv/quiet/?recurse&", "kv/emptied/?recurse&",
	"health/service/gone?", "catalog/service/never?", "query?", "acl/auth-methods?",
}

func writeQuietData(c *cluster, a *agent) {
	register := func(node, service string) {
		c.ok(a.Catalog().Register(&api.CatalogRegistration{Node: node, Address: "192.0.2.1", Service: &api.AgentService{Service: service}}, nil))
	}
	register("temporary", "gone")
	c.ok(a.Catalog().Deregister(&api.CatalogDeregistration{Node: "temporary"}, nil))
	register("ext", "db")
	for _, key := range []string{"quiet/key", "emptied/key"} {
		c.ok(a.KV().Put(&api.KVPair{Key: key}, nil))
	}
	c.ok(a.KV().Delete("emptied/key", nil))
	for _, write := range [][3]string{
		{"POST", "connect/intentions", `{"SourceName":"web","DestinationName":"db","SourceType":"consul","Action":"allow"}`},
		{"PUT", "config", `{"Kind":"service-defaults","Name":"db","Protocol":"tcp"}`},
		{"PUT", "config", `{"Kind":"service-defaults","Name":"web","Protocol":"tcp"}`},
	} {
		if response := a.request(write[0], write[1], write[2]); response.Status != http.StatusOK {
			c.Fatalf("%v: %d %s", write, response.Status, response.Body)
		}
	}
}

// quietIndexes runs each quiet query as a blocking query after the index in previous, and returns the new indexes.
func quietIndexes(c *cluster, a *agent, previous map[string]string) map[string]string {
	indexes := map[string]string{}
	for _, query := range quietQueries {
		response := a.request("GET", query+"wait=10ms&index="+previous[query], "")
		if indexes[query] = response.Header.Get("X-Consul-Index"); indexes[query] == "" {
			c.Errorf("%s: no index: %d %s", query, response.Status, response.Body)
		}
		if previous != nil && indexes[query] != previous[query] {
			c.Errorf("%s: the index changed from %s to %s", query, previous[query], indexes[query])
		}
	}
	return indexes
}

// request calls the HTTP API with the management token. Any status is a result.
func (a *agent) request(method, path, body string) proccluster.Response {
	a.c.Helper()
	r, err := a.Do(a.c.Context(), method, "/v1/"+path, body)
	if r.Status == 0 {
		a.c.check(err)
	}
	return r
}
