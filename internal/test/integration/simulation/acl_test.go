package simulation

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Tokens and policies are registers of the primary datacenter. A read is a request for a key there, which is granted or denied.
// Requests for the secondary are not checked, because its ACLs may lag without limit.

func policyBody(value string) string {
	access := "deny"
	if value == granted {
		access = "read"
	}
	return fmt.Sprintf(`{"Name": "changing", "Rules": "key \"guarded\" { policy = \"%s\" }"}`, access)
}

func (c *client) changePolicy(p *process, _ string) bool {
	e := event{action: write, dc: primary, key: "policy", value: pick(c.rng, []string{granted, denied})}
	return c.change(p, e, "PUT /v1/acl/policy/"+c.policyID+"?dc="+primary, policyBody(e.value))
}

func (c *client) usePolicy(p *process, _ string) bool { return c.useToken(p, "policy", c.policyToken) }

func (c *client) useToken(p *process, register, secret string) bool {
	e := c.history.begin(p, event{action: read, dc: primary, key: register, query: "/v1/kv/guarded", mode: pick(c.rng, readModes)})
	switch p.request("GET", e.query+"?dc="+primary+"&token="+secret+"&"+e.mode, "").status {
	case http.StatusNotFound:
		e.value = granted
	case http.StatusForbidden:
		e.value = denied
	default:
		return false
	}
	c.history.end(e, succeeded)
	return true
}

func (c *client) revokeToken(p *process, _ string) bool {
	id := fmt.Sprintf("%012s", c.unique())
	accessor, secret := "aaaaaaaa-0000-4000-8000-"+id, "bbbbbbbb-0000-4000-8000-"+id
	e := event{action: write, dc: primary, key: "token/" + secret, value: granted}
	if !c.change(p, e, "PUT /v1/acl/token?dc="+primary,
		fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "Policies": [{"Name": "global-management"}]}`, accessor, secret)) {
		return false
	}
	for range 6 {
		c.useToken(c.anyAgent(), e.key, secret)
		time.Sleep(between(c.rng, 0, 500*time.Millisecond))
	}
	e.value = denied
	return c.change(c.anyAgent(), e, "DELETE /v1/acl/token/"+accessor+"?dc="+primary, "")
}

// useRevokedToken uses one of the last two tokens that a client tried to revoke.
func (c *client) useRevokedToken(p *process, _ string) bool {
	revoked := c.history.where(func(e event) bool {
		return e.action == write && e.value == denied && strings.HasPrefix(e.key, "token/")
	})
	register := pick(c.rng, revoked[max(0, len(revoked)-2):]).key
	return c.useToken(p, register, strings.TrimPrefix(register, "token/"))
}
