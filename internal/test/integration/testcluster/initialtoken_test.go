package testcluster

import (
	"encoding/json"
	"net/http"
	"testing"
)

func TestDeletedInitialManagementTokenStaysDeletedAfterReload(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, aclDenyConfig, func(c *Cluster) {
		var initial, replacement struct{ AccessorID, SecretID string }
		must := func(method, path, body string, result any) {
			t.Helper()
			if a := c.Leader().Request(method, path, body); !a.OK() || json.Unmarshal([]byte(a.Body), result) != nil {
				t.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
			}
		}
		c.Eventually("ACLs are initialized", func() bool { return c.Leader().Request("GET", "/v1/acl/tokens", "").OK() })
		must("GET", "/v1/acl/token/self", "", &initial)
		must("PUT", "/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`, &replacement)
		c.configure(`acl { tokens { initial_management = "" agent = "` + replacement.SecretID + `" default = "` + replacement.SecretID + `" } }`)
		must("DELETE", "/v1/acl/token/"+initial.AccessorID, "", new(bool))
		must("POST", "/v1/operator/raft/transfer-leader", "", new(any))
		c.WaitStable()
		if a := c.Leader().Request("GET", "/v1/acl/token/self?token="+managementToken, ""); a.Status != http.StatusForbidden {
			t.Errorf("the deleted token after an election: %d %s", a.Status, a.Body)
		}
	})
}

func TestSecondaryAwaitingRestoreRefusesReplacedInitialManagementToken(t *testing.T) {
	t.Parallel()
	const replacement = "3c9f7b0e-65f5-4a3e-9c0c-0a4f2d6c7d12"
	Run(t, 0, 0, "", func(c *Cluster) {
		s := c.Add("s1", true, `datacenter = "dc2" primary_datacenter = "dc1" bootstrap_expect = 1 await_restore = true`, aclDenyConfig)
		accepts := func(token string) bool { return s.Request("GET", "/v1/agent/self?token="+token, "").OK() }
		c.Eventually("the first token is accepted", func() bool { return accepts(managementToken) })
		s.hcl = append(s.hcl, `acl { tokens { initial_management = "`+replacement+`" } }`)
		if err := s.Reload(); err != nil {
			t.Fatal(err)
		}
		if old, current := accepts(managementToken), accepts(replacement); old || !current {
			t.Errorf("the old token is accepted: %t; the new one: %t", old, current)
		}
		s.Kill()
	})
}
