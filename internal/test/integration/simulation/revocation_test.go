package simulation

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"
)

// guardedPaths need a permission of guardedRules. A client agent authorizes the second with its token cache.
var guardedPaths = []string{"/v1/kv/guarded?", "/v1/agent/service/web?"}

const guardedRules = `key \"guarded\" { policy = \"read\" } service \"web\" { policy = \"read\" }`

func (c *client) revokeAccess() {
	for c.pause(0, 3*time.Second) {
		c.grantAndRevoke([]*node{pick(c.rng, c.owners()), c.anyLocalAgent()}, c.oneIn(3))
	}
}

// grantAndRevoke creates a token, uses it, and ends its access in one of four ways. It keeps using it past the bound.
func (c *client) grantAndRevoke(users []*node, expires bool) {
	name := "guarded-" + c.unique()
	policy, created, ok := c.grantAccess(name, expires)
	if !ok {
		return
	}
	if expires {
		c.useAcrossExpiry(created)
		for time.Since(created.ExpirationTime) < tokenCacheTTL/2 && c.pause(0, 4*time.Second) {
			n, sent := pick(c.rng, users), time.Now()
			if path, got := c.tryAccess(n, created.SecretID); sent.After(created.ExpirationTime) {
				c.require(expiredIsRefused, got != granted, "%s at %s accepts a token %s after it expired", path, n.Name, sent.Sub(created.ExpirationTime))
			}
		}
		return
	}
	c.useAccess(users, created.SecretID, nil, between(c.rng, 2*time.Second, 15*time.Second))
	revocation := pick(c.rng, []struct{ method, path, body string }{
		{"DELETE", "/v1/acl/token/" + created.AccessorID, ""},
		{"DELETE", "/v1/acl/policy/" + policy, ""},
		{"PUT", "/v1/acl/policy/" + policy, fmt.Sprintf(`{"Name": %q}`, name)},
	})
	if c.anyLocalAgent().request(revocation.method, revocation.path, revocation.body).ok() {
		c.history.remark("%s: %s %s", name, revocation.method, revocation.path)
		e := revocationOf(name)
		c.useAccess(users, created.SecretID, e, e.bound+15*time.Second)
	}
}

// revokeInOneMode deletes a token that all agents use in only one mode, because a refused default read would evict a cached result.
func (c *client) revokeInOneMode(mode string) {
	name, path := "guarded-"+c.unique(), guardedPaths[0]+mode
	_, created, ok := c.grantAccess(name, false)
	use := func(e *expectation) {
		for _, n := range append(c.localAgents(), c.quiet...) {
			c.clients.Go(func() { // a faulty agent must not delay the requests to the others
				sent := time.Now()
				c.observe(e, n, sent, path, accessOf(n.request("GET", withToken(path, created.SecretID), "")))
			})
		}
	}
	for i := 0; i < 2 && ok; i++ {
		use(nil)
		ok = c.sleep(2 * time.Second)
	}
	if !ok || !c.anyLocalAgent().request("DELETE", "/v1/acl/token/"+created.AccessorID, "").ok() {
		return
	}
	e := revocationOf(name)
	for time.Since(e.since) < backlogTime && c.sleep(10*time.Second) {
		use(e)
	}
}

// revocationOf returns the expectation for access that has just been revoked.
func revocationOf(name string) *expectation {
	return &expectation{guarantee: revokedIsRefused, subject: name, want: denied, since: time.Now(), bound: tokenCacheTTL + propagationBound, irreversible: true}
}

// useAcrossExpiry uses a token at each server just before it expires, so that it is cached, and just after, before the leader has
// deleted it. Servers have the expiration time itself, so they get no allowance for latency. It does not block.
func (c *client) useAcrossExpiry(t token) {
	path := withToken("/v1/kv/guarded?stale", t.SecretID)
	for _, n := range c.servers(primary) {
		c.clients.Go(func() {
			if !c.sleep(time.Until(t.ExpirationTime) - time.Millisecond) {
				return
			}
			n.request("GET", path, "")
			time.Sleep(time.Until(t.ExpirationTime) + time.Microsecond)
			late := time.Since(t.ExpirationTime)
			c.require(expiredIsRefused, accessOf(n.request("GET", path, "")) != granted, "%s accepts a token %s after it expired", n.Name, late)
		})
	}
}

func (c *client) grantAccess(name string, expires bool) (policyID string, created token, ok bool) {
	n, lifetime := c.anyLocalAgent(), "0s"
	if expires {
		lifetime = "1m"
	}
	var policy struct{ ID string }
	ok = n.request("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": "%s"}`, name, guardedRules)).decode(&policy) &&
		n.request("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}], "ExpirationTTL": %q}`, name, lifetime)).decode(&created)
	return policy.ID, created, ok
}

func (c *client) useAccess(users []*node, secret string, e *expectation, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && c.pause(0, 6*time.Second); {
		for _, n := range users {
			user := &client{c.simulation, rand.New(rand.NewPCG(c.seed, c.rng.Uint64()))}
			c.clients.Go(func() { // a faulty agent must not delay the requests to the others
				sent := time.Now()
				path, got := user.tryAccess(n, secret)
				c.observe(e, n, sent, path, got)
			})
		}
	}
}

func (c *client) tryAccess(n *node, secret string) (path, access string) {
	path = pick(c.rng, guardedPaths) + pick(c.rng, readModes)
	return path, accessOf(n.request("GET", withToken(path, secret), ""))
}

// accessOf returns granted or denied. An error counts as a denial.
func accessOf(r response) string {
	if r.ok() || (r.status == http.StatusNotFound && r.body == "") {
		return granted
	}
	return denied
}
