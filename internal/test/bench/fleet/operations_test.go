//go:build bench && linux

package fleet

import (
	"fmt"

	"github.com/miekg/dns"
)

// reads returns the reads whose results grow with the catalog. Each follows a change of its result.
func (d *datacenter) reads() []operation {
	get := func(paths ...string) func(int) error { return func(int) error { return d.leader.read(paths...) } }
	reverse, err := dns.ReverseAddr(nodeAddress(0))
	check(d.b, err)
	ops := []operation{
		{name: "catalog/services", run: get("/v1/catalog/services")},
		{name: "catalog/services with a filter", run: get("/v1/catalog/services?filter=production+in+ServiceTags")},
		{name: "health of the service on every node", run: get("/v1/health/service/" + everywhere)},
		{name: "health of every service, read again", run: get(d.healthPaths()...)},
		{name: "DNS PTR", run: d.lookup(reverse, dns.TypePTR)},
		{name: "DNS for the service on every node", run: d.lookup(everywhere+".service.consul.", dns.TypeA)},
	}
	for i := range ops {
		ops[i].prepare = d.changeInstance
	}
	return ops
}

// consulUIReads returns the routes of Consul's web UI, which return the whole catalog.
func (d *datacenter) consulUIReads() (ops []operation) {
	for _, route := range []string{"internal/ui/catalog-overview", "internal/ui/nodes"} {
		ops = append(ops, operation{route, d.changeInstance, func(int) error { return d.leader.read("/v1/" + route) }})
	}
	return ops
}

// changeInstance changes the port and the check of one instance of the service on every node.
func (d *datacenter) changeInstance(n int) error {
	return d.txn(setInstance(0, everywhere, port(n)), setCheck(0, everywhere, n))
}

func port(n int) int { return 10000 + n%10000 }

func (d *datacenter) healthPaths() (paths []string) {
	for n := range d.services() {
		paths = append(paths, "/v1/health/service/"+serviceName(n))
	}
	return append(paths, "/v1/health/service/"+everywhere)
}

func (d *datacenter) lookup(name string, kind uint16) func(int) error {
	return func(int) error {
		client := dns.Client{Timeout: d.leader.HTTP.Timeout}
		response, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, kind), d.leader.Addr("dns"))
		if err == nil && len(response.Answer) == 0 {
			return fmt.Errorf("no record for %s", name)
		}
		return err
	}
}

// unrelatedWrites returns one write of each kind that changes no result of the tokens' blocking queries or the sidecars.
func (d *datacenter) unrelatedWrites() []operation {
	const service = "unrelated"
	node := d.nodes - 1
	check(d.b, d.txn(setInstance(node, service, 8080), setCheck(node, service, 0)))
	name := func(n int) string { return fmt.Sprint(service, "-", n) }
	send := func(method, path string, body func(n int) object) func(int) error {
		return func(n int) error { return d.leader.Call(method, path, body(n), nil) }
	}
	return []operation{
		{name: "KV", run: func(n int) error { return d.leader.put("/v1/kv/config/"+name(n), n, nil) }},
		{name: "registration", run: func(n int) error { return d.txn(setInstance(node, service, port(n))) }},
		{name: "registration of a new service", run: func(n int) error { return d.txn(setInstance(node, name(n), 8080)) }},
		{name: "check change", run: func(n int) error { return d.txn(setCheck(node, service, n)) }},
		{name: "config entry", run: send("PUT", "/v1/config", func(n int) object { return object{"Kind": "service-defaults", "Name": name(n)} })},
		{name: "intention", run: func(n int) error { return d.setIntentions(service, name(n)) }},
		{name: "policy", run: send("PUT", "/v1/acl/policy", func(n int) object { return object{"Name": name(n), "Rules": `operator = "read"`} })},
		{name: "role", run: send("PUT", "/v1/acl/role", func(n int) object { return object{"Name": name(n)} })},
		{name: "token", run: send("PUT", "/v1/acl/token", func(n int) object { return object{"Description": name(n)} })},
		{name: "session", run: send("PUT", "/v1/session/create", func(int) object { return object{"Node": nodeName(node), "NodeChecks": []string{}} })},
		{name: "prepared query", run: send("POST", "/v1/query", func(n int) object { return object{"Name": name(n), "Service": object{"Service": service}} })},
	}
}

// oneRowChanges returns writes that change the result of a few watchers, and wait for one of them.
func (d *datacenter) oneRowChanges(w *watchers, s *sidecars) []operation {
	return []operation{
		{name: "watched key", run: awaiting(&w.changes, func(n int) error { return d.leader.put("/v1/kv/config/0/key", n, nil) })},
		{name: "watched check", run: awaiting(&w.changes, func(n int) error { return d.txn(setCheck(0, serviceName(0), n)) })},
		{name: "endpoint of three sidecars", run: awaiting(&s.updates, func(n int) error { return d.setSidecar(0, port(n)) })},
		{name: "intention of one sidecar", run: awaiting(&s.updates, func(n int) error {
			return d.setIntentions(d.meshName(0), append(d.callers(0), fmt.Sprint("caller-", n))...)
		})},
	}
}
