//go:build migration

package migration

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// checkNewServersListedFirst starts a Consul client that lists the servers that await the restore before the old ones.
func checkNewServersListedFirst(c *cluster, old, servers []*agent) {
	for _, s := range servers {
		c.eventually(s.name+" to start", func() error { _, err := s.Agent().Self(); return err })
	}
	a := c.newAgent("early", "client")
	a.config["retry_join"] = addrs(slices.Concat(servers, old), "serf_lan")
	a.start(c.consul)
	a.awaitACLs()
	c.eventually("the service on "+a.name, resolver(a, 2))
	for _, s := range slices.Concat(servers, old, []*agent{a}) {
		members, err := s.Agent().Members(false)
		c.check(err)
		for _, m := range members {
			if strings.HasPrefix(m.Name, "new") != strings.HasPrefix(s.name, "new") {
				c.Errorf("%s has the member %s", s.name, m.Name)
			}
		}
	}
	c.check(a.Agent().Leave())
	<-a.exited
}

// checkOldServersLeft waits until the clients know that the old servers are gone for good. One that is still suspected is leaving.
func checkOldServersLeft(c *cluster, clients []*agent) {
	const leaving, left = 2, 3
	for _, a := range clients {
		c.eventually("the old servers to leave on "+a.name, func() error {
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
		if response, body := a.request(write[0], write[1], write[2]); response.StatusCode != http.StatusOK {
			c.Fatalf("%v: %s %s", write, response.Status, body)
		}
	}
}

// quietIndexes runs each quiet query as a blocking query after the index in previous, and returns the new indexes.
func quietIndexes(c *cluster, a *agent, previous map[string]string) map[string]string {
	indexes := map[string]string{}
	for _, query := range quietQueries {
		response, body := a.request("GET", query+"wait=10ms&index="+previous[query], "")
		if indexes[query] = response.Header.Get("X-Consul-Index"); indexes[query] == "" {
			c.Errorf("%s: no index: %s %s", query, response.Status, body)
		}
		if previous != nil && indexes[query] != previous[query] {
			c.Errorf("%s: the index changed from %s to %s", query, previous[query], indexes[query])
		}
	}
	return indexes
}

func (a *agent) request(method, path, body string) (*http.Response, []byte) {
	r, err := http.NewRequestWithContext(a.c.Context(), method, "http://"+a.addr("http")+"/v1/"+path, strings.NewReader(body))
	a.c.check(err)
	r.Header.Set("X-Consul-Token", managementToken)
	response, err := http.DefaultClient.Do(r)
	a.c.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	a.c.check(err)
	return response, text
}
