package acl

import "testing"

func TestReadImported(t *testing.T) {
	const services, nodes = `service_prefix "" { policy = "read" } `, `node_prefix "" { policy = "read" } `
	for _, c := range []struct {
		rules          string
		allowAll, want bool
	}{
		{"", false, false},
		{"", true, true},
		{`service_prefix "" { policy = "deny" }`, true, false},
		{services, false, false},
		{services + nodes, false, true},
		{services + nodes + `node_prefix "db" { policy = "deny" }`, false, false},
		{nodes + `service "" { policy = "read" }`, false, false},
		{`service "app" { policy = "write" }`, false, true},
		{`service_prefix "app" { policy = "write" } service "app" { policy = "deny" }`, false, true},
		{`service "web" { policy = "deny" }`, true, false},
		{`service "WEB" { policy = "deny" }`, true, false},
		{`service "db" { policy = "deny" }`, true, true},
		{`service "app" { policy = "write" } service_prefix "w" { policy = "deny" }`, false, false},
	} {
		if got := NewPolicySet([]PolicySource{{Rules: c.rules}}, Defaults{AllowAll: c.allowAll}).Allow(Service, "web", ReadImported); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
