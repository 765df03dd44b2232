package testcluster

import (
	"strings"
	"testing"
)

func TestRestoreCreatesConfiguredState(t *testing.T) {
	t.Parallel()
	const (
		warning  = "created the acl.tokens.initial_management token"
		settings = `connect { enabled = true } config_entries { bootstrap = [
			{ kind = "service-defaults" name = "web" protocol = "http" },
			{ kind = "service-router" name = "db" } ] }` // the router fails, because the protocol of db is tcp
	)
	var bare string
	Run(t, 1, 0, "connect { enabled = false }", func(c *Cluster) {
		c.Leader().Put("saved", "value")
		bare = c.Leader().Request("GET", "/v1/snapshot", "").Body
	})
	Run(t, 1, 0, aclDenyConfig+"\n"+settings, func(c *Cluster) {
		s := c.Leader()
		s.putOK("/v1/snapshot", bare)
		for _, path := range []string{"/v1/kv/saved", "/v1/config/service-defaults/web", "/v1/agent/connect/ca/leaf/web"} {
			if a := s.Request("GET", path, ""); !a.OK() {
				t.Fatalf("%s after the restore: %d %s", path, a.Status, a.Body)
			}
		}
		s.putOK("/v1/snapshot", s.Request("GET", "/v1/snapshot", "").Body) // this one has the token
		if log := s.log.String(); strings.Count(log, warning) != 1 || strings.Contains(log, managementToken) {
			t.Errorf("want one warning, without the secret:\n%s", log)
		}
	})
}
