package simulation

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/foundation/retry"
)

// An operation is run by a client at a random agent and for a random datacenter. It records its requests in the history and
// reports whether it succeeded.
type operation struct {
	name   string
	weight int
	run    func(c *client, p *process, dc string) bool
}

// coreOperations are part of every seed.
var coreOperations = []operation{
	{"put a key", 8, (*client).put},
	{"delete a key", 1, (*client).deleteKey},
	{"check-and-set a key", 3, (*client).checkAndSet},
	{"write two keys in a transaction", 3, (*client).transact},
	{"take a lock", 2, (*client).lock},
	{"write a key and read it everywhere", 2, (*client).writeAndReadEverywhere},
	{"race reads of a new service with a write", 1, (*client).raceOnNewService},
	{"read a key", 20, (*client).readKey},
	{"list keys", 10, (*client).listKeys},
	{"list a large prefix", 1, (*client).listLargePrefix},
	{"register a service", 2, (*client).registerService},
	{"deregister a service", 1, (*client).deregisterService},
	{"update a check", 3, (*client).updateCheck},
	{"read the health history", 2, (*client).readHealthHistory},
	{"drain an instance", 1, (*client).drain},
	{"read an instance's maintenance mode", 3, (*client).readDrain},
	{"look up a service by HTTP", 5, (*client).lookUpHTTP},
	{"look up a service by DNS", 5, (*client).lookUpDNS},
	{"look up applications", 8, (*client).lookUpApplications},
	{"change a policy", 1, (*client).changePolicy},
	{"use the policy", 4, (*client).usePolicy},
	{"create, use and revoke a token", 1, (*client).revokeToken},
	{"use a revoked token", 5, (*client).useRevokedToken},
}

var (
	keys      = []string{"data/a", "data/b"}
	readModes = []string{"", "consistent", "stale", "stale", "cached"}
)

const (
	// A transaction writes the same value to pairKey and twinKey.
	pairKey = "data/pair"
	twinKey = "data/twin"
	lockKey = "data/lock"

	// The values of a register that stands for a token or a policy.
	granted = "granted"
	denied  = ""
)

// A client sends requests from one goroutine.
type client struct {
	*simulation
	rng *rand.Rand
}

func (c *client) anyAgent() *process { return pick(c.rng, c.nodes).process.Load() }

func (c *client) anyLocalAgent() *node { return pick(c.rng, c.localAgents()) }

// settled reports whether a write succeeded. If its outcome is unknown, it first waits until the write can no longer arrive.
func (c *client) settled(r response) bool {
	if r.status == 0 || r.status >= 500 {
		for c.outages.anyOpen() && c.sleep(time.Second) {
		}
	}
	return r.ok()
}

func (s *simulation) newClient() *client {
	return &client{s, rand.New(rand.NewPCG(s.seed, s.rng.Uint64()))}
}

// sleep waits, and reports whether the workload is still running.
func (c *client) sleep(d time.Duration) bool { return retry.Sleep(c.workload, d) == nil }

func (c *client) pause(low, high time.Duration) bool { return c.sleep(between(c.rng, low, high)) }

func (c *client) oneIn(n int) bool { return c.rng.IntN(n) == 0 }

func (p *plan) operations() (all []operation) {
	for _, f := range p.features {
		all = append(all, f.operations...)
	}
	return all
}

// work runs random operations until the workload ends. To save CPU, it slows down while no fault has begun or ended for a while.
func (c *client) work() {
	var weighted []operation
	for _, o := range c.operations() {
		weighted = append(weighted, slices.Repeat([]operation{o}, o.weight)...)
	}
	for think := time.Duration(0); c.sleep(think); {
		p, dc := c.anyAgent(), pick(c.rng, c.datacenters())
		if c.oneIn(2) {
			dc = p.node.dc
		}
		pick(c.rng, weighted).run(c, p, dc)
		think = between(c.rng, 0, 500*time.Millisecond)
		if c.history.sinceLastFault() > 8*time.Second {
			think *= 8
		}
	}
}

// tryAllOperations fails if an operation cannot succeed in a healthy cluster, where it would check nothing.
func (c *client) tryAllOperations() {
	for _, o := range c.operations() {
		c.await(o.name, func() error {
			if !o.run(c, c.anyAgent(), pick(c.rng, c.datacenters())) {
				return errors.New("the operation fails")
			}
			return nil
		})
	}
}

// makeProgress requires that writes, default reads and DNS lookups of uncached names succeed.
func (c *client) makeProgress() {
	for c.pause(0, 3*time.Second) {
		n := pick(c.rng, c.localAgents())
		c.mustSucceed("a write", n, func() error { return n.request("PUT", "/v1/kv/progress", c.unique()).err() })
		c.mustSucceed("a default read", n, func() error { return n.request("GET", "/v1/kv/?keys&separator=/", "").err() })
		c.mustSucceed("a DNS lookup", n, func() error {
			_, err := n.process.Load().resolve("tag"+c.unique()+".stable.service.consul.", dns.TypeA)
			return err
		})
	}
}

// change sends a write and records it.
func (s *simulation) change(p *process, e event, request, body string) bool {
	method, path, _ := strings.Cut(request, " ")
	if p.ctx.Err() != nil {
		return false // the connection would be refused
	}
	e = s.history.begin(p, e)
	r, result := p.request(method, path, body), unknown
	switch {
	case r.status == http.StatusConflict, r.status == http.StatusTooManyRequests, r.ok() && strings.TrimSpace(r.body) == "false":
		result = rejected
	case r.ok():
		result = succeeded
	}
	s.history.end(e, result)
	return result == succeeded
}

func (c *client) put(p *process, dc string) bool {
	e := event{action: write, dc: dc, key: pick(c.rng, keys), value: c.unique()}
	return c.change(p, e, "PUT /v1/kv/"+e.key+"?dc="+dc, e.value)
}

func (c *client) deleteKey(p *process, dc string) bool {
	e := event{action: write, dc: dc, key: pick(c.rng, keys)}
	return c.change(p, e, "DELETE /v1/kv/"+e.key+"?dc="+dc, "")
}

func (c *client) checkAndSet(p *process, dc string) bool {
	key := pick(c.rng, keys)
	rows, _, ok := c.readKV(context.Background(), p, kvRead{dc: dc, key: key, mode: pick(c.rng, readModes)})
	e := event{action: swap, dc: dc, key: key, from: rows[key].value(), value: c.unique()}
	return ok && c.change(p, e, fmt.Sprintf("PUT /v1/kv/%s?dc=%s&cas=%d", key, dc, rows[key].ModifyIndex), e.value)
}

func (c *client) transact(p *process, dc string) bool {
	e := event{action: write, dc: dc, key: pairKey, value: c.unique()}
	return c.change(p, e, "PUT /v1/txn?dc="+dc, fmt.Sprintf(
		`[{"KV": {"Verb": "set", "Key": %q, "Value": %[3]q}}, {"KV": {"Verb": "set", "Key": %[2]q, "Value": %[3]q}}]`,
		pairKey, twinKey, base64.StdEncoding.EncodeToString([]byte(e.value))))
}

// lock acquires the lock with a new session, then releases it or destroys the session. The session has no TTL and no checks,
// so nothing else releases the lock.
func (c *client) lock(p *process, dc string) bool {
	var session struct{ ID string }
	if !p.request("PUT", "/v1/session/create?dc="+dc, `{"Node": "external", "NodeChecks": [], "LockDelay": "1ms"}`).decode(&session) {
		return false
	}
	path := "PUT /v1/kv/" + lockKey + "?dc=" + dc
	held := c.change(p, event{action: swap, dc: dc, key: lockKey, value: session.ID}, path+"&acquire="+session.ID, "")
	time.Sleep(between(c.rng, 0, time.Second))
	released := event{action: release, dc: dc, key: lockKey, from: session.ID}
	if held && c.rng.IntN(2) == 0 {
		c.change(c.anyAgent(), released, path+"&release="+session.ID, "")
	}
	for range 3 {
		if c.change(c.anyAgent(), released, "PUT /v1/session/destroy/"+session.ID+"?dc="+dc, "") {
			break
		}
	}
	return held
}

// writeAndReadEverywhere races a write with lists at one agent, and then reads the key at every agent at once. That finds responses
// that overtake each other, and read barriers that open too early.
func (c *client) writeAndReadEverywhere(p *process, dc string) bool {
	var reads sync.WaitGroup
	defer reads.Wait()
	racer := c.anyAgent()
	for range 4 {
		delay, mode := between(c.rng, 0, 8*time.Millisecond), pick(c.rng, readModes)
		reads.Go(func() {
			time.Sleep(delay)
			for range 2 {
				c.readKV(context.Background(), racer, kvRead{dc: dc, mode: mode})
			}
		})
	}
	e := event{action: write, dc: dc, key: pick(c.rng, keys), value: c.unique()}
	if !c.change(p, e, "PUT /v1/kv/"+e.key+"?dc="+dc, e.value) {
		return false
	}
	for _, n := range c.nodesWhere(func(n *node) bool { return n.dc == dc }) {
		reads.Go(func() { c.readKV(context.Background(), n.process.Load(), kvRead{dc: dc, key: e.key}) })
	}
	return true
}

func (c *client) readKey(p *process, dc string) bool {
	key := pick(c.rng, append([]string{pairKey, lockKey}, keys...))
	_, _, ok := c.readKV(context.Background(), p, kvRead{dc: dc, key: key, mode: pick(c.rng, readModes)})
	return ok
}

func (c *client) listKeys(p *process, dc string) bool {
	_, _, ok := c.readKV(context.Background(), p, kvRead{dc: dc, mode: pick(c.rng, readModes)})
	return ok
}

// registerService registers the service "api". Its port is the value of a register that belongs to the agent.
func (c *client) registerService(p *process, _ string) bool {
	e := event{action: write, dc: p.node.Name, key: "api", value: c.unique()}
	return !p.node.balanced && c.change(p, e, "PUT /v1/agent/service/register",
		fmt.Sprintf(`{"Name": "api", "Port": %s, "Check": {"CheckID": "api", "TTL": "24h"}}`, e.value))
}

func (c *client) deregisterService(p *process, dc string) bool {
	return (c.readLocalService(p) != "" || c.registerService(p, dc)) &&
		c.change(p, event{action: write, dc: p.node.Name, key: "api"}, "PUT /v1/agent/service/deregister/api", "")
}

// readLocalService returns the port of the agent's service "api", or "".
func (s *simulation) readLocalService(p *process) string {
	e := s.history.begin(p, event{action: read, dc: p.node.Name, key: "api", query: "/v1/agent/services"})
	var services map[string]struct{ Port int }
	if !p.request("GET", e.query, "").decode(&services) {
		return ""
	}
	if _, visible := services["web"]; !visible { // with down_policy = "deny", an agent that is cut off hides all services
		return ""
	}
	if service, ok := services["api"]; ok {
		e.value = fmt.Sprint(service.Port)
	}
	s.history.end(e, succeeded)
	return e.value
}

func (c *client) updateCheck(p *process, _ string) bool {
	status, check := pick(c.rng, []string{"pass", "warn", "fail"}), pick(c.rng, []string{"web", "api"})
	return p.request("PUT", "/v1/agent/check/"+status+"/"+check, "").ok()
}

// lookUpHTTP looks up the external service "stable", or the instance of "web" on a client agent that never leaves.
// The latter is always registered, though not always passing.
func (c *client) lookUpHTTP(p *process, dc string) bool {
	query := pick(c.rng, []string{
		"/v1/health/service/stable?passing", "/v1/catalog/service/stable?", "/v1/health/service/web?filter=Node.Node==%22" + dc + "-c1%22"})
	e := c.history.begin(p, event{action: lookup, dc: dc, key: "service", query: query, mode: pick(c.rng, readModes)})
	var instances []struct{}
	if !p.request("GET", query+"&dc="+dc+"&"+e.mode, "").decode(&instances) {
		return false
	}
	e.value = fmt.Sprint(len(instances))
	c.history.end(e, succeeded)
	return true
}

func (c *client) lookUpDNS(p *process, dc string) bool {
	e := c.history.begin(p, event{action: lookup, dc: dc, key: "service", query: "stable.service." + dc + ".consul.", mode: "DNS"})
	reply, err := p.resolve(e.query, pick(c.rng, []uint16{dns.TypeA, dns.TypeSRV}))
	// A restarted server may not know the other datacenter until it has rejoined the WAN.
	if err != nil || (reply.Rcode == dns.RcodeNameError && dc != p.node.dc) {
		return false
	}
	e.value = fmt.Sprint(len(reply.Answer))
	c.history.end(e, succeeded)
	return true
}
