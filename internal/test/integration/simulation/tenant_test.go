package simulation

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// The tenant's token registers some of the applications and holds some of the locks, so that its quotas meet them.
const (
	tenantToken   = "7e4a4700-0000-4000-8000-000000000001"
	operatorToken = "09e7a700-0000-4000-8000-000000000001" // a management token that no quota names
	dnsToken      = "d4500000-0000-4000-8000-000000000001"

	tenantPrefix    = "tenant/"
	tenantKeys      = 10
	tenantBytes     = 64 << 10
	tenantInstances = 3
	tenantRules     = `key_prefix \"tenant/\" { policy = \"write\" } key_prefix \"locks/\" { policy = \"write\" } ` +
		`service_prefix \"\" { policy = \"write\" } session_prefix \"\" { policy = \"write\" } node_prefix \"\" { policy = \"read\" } ` +
		`node \"tenant\" { policy = \"write\" }`
)

func accessorOf(secret string) string { return strings.Replace(secret, "-0000-", "-aaaa-", 1) }

func withToken(path, secret string) string {
	if strings.Contains(path, "?") {
		return path + "&token=" + secret
	}
	return path + "?token=" + secret
}

func policyLinks(names []string) (links []struct{ Name string }) {
	for _, name := range names {
		links = append(links, struct{ Name string }{name})
	}
	return links
}

func (s *simulation) setUpTenant() {
	s.mustRequest(s.nodes[0], "PUT", "/v1/acl/policy", `{"Name": "tenant", "Rules": "`+tenantRules+`"}`)
	for secret, policy := range map[string]string{tenantToken: "tenant", operatorToken: "global-management", dnsToken: "global-management"} {
		s.mustRequest(s.nodes[0], "PUT", "/v1/acl/token",
			fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "Policies": [{"Name": %q}]}`, accessorOf(secret), secret, policy))
	}
}

func (s *simulation) setQuota(name, format string, args ...any) {
	s.mustRequest(s.nodes[0], "PUT", "/v1/operator/quota/"+name, fmt.Sprintf(format, args...))
}

func (s *simulation) setUpSizeQuotas() {
	s.setQuota("tenant-kv", `{"KeyPrefix": %q, "MaxKeys": %d, "MaxBytes": %d}`, tenantPrefix, tenantKeys, tenantBytes)
	s.setQuota("tenant-services", `{"ServicePrefix": "tenant-", "MaxInstances": %d}`, tenantInstances)
	if s.rng.IntN(2) == 0 { // the tenant starts at its limit
		for i := range tenantKeys {
			s.mustRequest(s.nodes[0], "PUT", fmt.Sprint("/v1/kv/", tenantPrefix, "first/", i), "")
		}
	}
}

// fillSizeQuotas tries to exceed the size quotas in every way that the tenant's token allows.
func (c *client) fillSizeQuotas() {
	var indexes []string // of earlier states of the prefix
	for c.pause(0, 3*time.Second) {
		n, folder := c.anyLocalAgent(), fmt.Sprint(tenantPrefix, c.rng.IntN(4), "/")
		send := func(method, path, body string) { n.request(method, withToken(path, tenantToken), body) }
		switch c.rng.IntN(6) {
		case 0:
			send("DELETE", "/v1/kv/"+folder+"?recurse", "")
		case 1:
			send("PUT", "/v1/kv/"+folder+c.unique(), strings.Repeat("x", c.rng.IntN(tenantBytes/2)))
		case 2:
			send("PUT", "/v1/catalog/register", `{"Node": "tenant", "Address": "192.0.2.4", "Service": {"Service": "tenant-`+c.unique()+`"}}`)
		case 3:
			if c.has(rollbacks) && len(indexes) > 0 {
				c.runRollback(n, tenantToken, folder, pick(c.rng, indexes), func() {})
			}
		default:
			send("PUT", "/v1/txn", setKeys([]string{folder + c.unique(), folder + c.unique(), folder + c.unique()}, "x"))
		}
		if index := c.checkTenantSize(n); index != "" {
			indexes = append(indexes, index)
		}
	}
}

// checkTenantSize returns the index of the tenant's keys. A rollback may exceed a size quota, but not by more than the quota.
func (c *client) checkTenantSize(n *node) (index string) {
	var rows []kvRow
	var catalog struct{ Services []struct{} }
	r := n.request("GET", "/v1/kv/"+tenantPrefix+"?recurse", "")
	if !r.decode(&rows) && r.status != http.StatusNotFound {
		return ""
	}
	n.request("GET", "/v1/catalog/node-services/tenant", "").decode(&catalog)
	bytes, factor := 0, 1
	for _, row := range rows {
		bytes += len(row.Key) + len(row.Value)
	}
	if c.has(rollbacks) {
		factor = 2
	}
	c.require(tenantIsBounded, len(rows) <= factor*tenantKeys && bytes <= factor*tenantBytes && len(catalog.Services) <= tenantInstances,
		"the tenant has %d keys, %d bytes and %d instances", len(rows), bytes, len(catalog.Services))
	return r.header.Get("X-Consul-Index")
}

func (s *simulation) setUpRateQuota() {
	limits := pick(s.rng, []string{`"MaxWriteRate": 1`, `"MaxWriteRate": 1, "MaxReadRate": 2`, `"MaxWriteRate": 2, "MaxBlockingQueries": 2`})
	s.setQuota("tenant", `{"AccessorID": %q, %s}`, accessorOf(tenantToken), limits)
}

// flood sends several times the tenant's rate.
func (c *client) flood() {
	for c.pause(0, 200*time.Millisecond) {
		p, method := c.anyLocalAgent().process.Load(), pick(c.rng, []string{"PUT", "PUT", "PUT", "GET"})
		c.clients.Go(func() { p.request(method, withToken("/v1/kv/locks/flood?wait=2s&index=1", tenantToken), "") })
	}
}

// setUpDefaultQuota limits every token but the one that the workload and the agents use.
func (s *simulation) setUpDefaultQuota() {
	var self token
	s.mustRequest(s.nodes[0], "GET", "/v1/acl/token/self", "").decode(&self)
	s.setQuota("workload", `{"AccessorID": %q, "MaxReadRate": 100000}`, self.AccessorID)
	s.setQuota("default", `{"AccessorID": "*", "MaxReadRate": 1, "MaxWriteRate": 5}`)
}

// floodDNS looks up names that do not exist.
func (c *client) floodDNS() {
	for c.pause(0, 100*time.Millisecond) {
		p, name := c.anyLocalAgent().process.Load(), "unknown-"+c.unique()+".service.consul."
		c.clients.Go(func() { _, _ = p.resolve(name, dns.TypeA) })
	}
}
