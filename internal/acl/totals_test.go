package acl

import "testing"

func TestDecisionsOverAllRules(t *testing.T) {
	allNodes, wildcard := Permission{Node, "", ReadAll}, Permission{Intention, "*", Read}
	allKeys := Permission{Key, "", ReadAll}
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
		{``, allKeys, true, true},
		{``, allKeys, false, false},
		{`key "" { policy = "read" } key_prefix "a" { policy = "write" }`, allKeys, false, false},
		{`key_prefix "" { policy = "list" } key_prefix "a" { policy = "write" }`, allKeys, false, true},
		{`key_prefix "" { policy = "write" } key "a" { policy = "deny" }`, allKeys, false, false},
		{`key_prefix "a" { policy = "deny" } key_prefix "a\u0000" { policy = "read" }`, allKeys, true, false},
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
