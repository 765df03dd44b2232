package acl

import "testing"

func TestWriteAny(t *testing.T) {
	for _, c := range []struct {
		rules    string
		allowAll bool
		resource Resource
		prefix   string
		want     bool
	}{
		{`key_prefix "" { policy = "read" }`, false, Key, "", false},
		{`key_prefix "app/" { policy = "write" }`, false, Key, "", true},
		{`key_prefix "app/" { policy = "write" }`, false, Key, "app/web/", true},
		{`key_prefix "app/" { policy = "write" }`, false, Key, "db/", false},
		{`key "app/port" { policy = "write" }`, false, Key, "app/", true},
		{`key "app/port" { policy = "write" }`, false, Key, "app/port/", false},
		{`key "app" { policy = "deny" }`, true, Key, "app", true},
		{`key_prefix "app/" { policy = "deny" }`, true, Key, "app/", false},
		{`service "web" { policy = "write" }`, false, Intention, "", false},
		{`service "web" { policy = "read", intentions = "write" }`, false, Intention, "", true},
		{`operator = "write"`, false, Mesh, "", true},
		{``, true, ACL, "", false},
	} {
		set := NewPolicySet([]PolicySource{{Name: "test", Rules: c.rules}}, Defaults{AllowAll: c.allowAll})
		if got := set.Allow(c.resource, c.prefix, WriteAny); got != c.want {
			t.Errorf("%s: %s under %q: got %v, want %v", c.rules, c.resource, c.prefix, got, c.want)
		}
	}
}
