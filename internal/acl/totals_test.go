package acl

import "testing"

func TestDecisionsOverAllRules(t *testing.T) {
	allNodes, wildcard := Permission{Node, "", ReadAll}, Permission{Intention, "*", Read}
	for _, c := range []struct {
		rules          string
		permission     Permission
		allowAll, want bool
	}{
		{``, allNodes, true, true},
		{`node "a" { policy = "deny" }`, allNodes, true, false},
		{`node "" { policy = "read" }`, allNodes, false, false},
		{`node_prefix "" { policy = "read" }`, allNodes, false, true},
		{`node_prefix "" { policy = "read" } node_prefix "A" { policy = "deny" }`, allNodes, false, false},
		{``, wildcard, false, false},
		{`service "web" { policy = "read" }`, wildcard, false, true},
		{`service "web" { policy = "read" intentions = "deny" }`, wildcard, false, false},
		{`service "web" { policy = "read" } service "*" { policy = "deny" }`, wildcard, false, false},
		{`service_prefix "" { policy = "deny" }`, wildcard, true, false},
	} {
		policies := NewPolicySet([]PolicySource{{Rules: c.rules}}, Defaults{AllowAll: c.allowAll})
		if got := policies.Allow(c.permission.Resource, c.permission.Name, c.permission.Access); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
