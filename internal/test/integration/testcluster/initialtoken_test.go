package testcluster

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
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

// expectDuringElection sends each server a request every 10 ms until there is a leader. Slow disks let some arrive between the leader's
// first writes.
func (c *Cluster) expectDuringElection(request, want string) {
	method, path, _ := strings.Cut(request, " ")
	var requests sync.WaitGroup
	defer requests.Wait()
	for range 3000 {
		for _, n := range c.Running() {
			n.Disk.SetDelay(20 * time.Millisecond)
			if strings.Contains(n.Get("/v1/status/leader"), n.Addr) {
				return
			}
			requests.Go(func() {
				if a := n.Request(method, path, ""); !strings.Contains(a.Body, want) {
					c.Errorf("%s on %s: %d %s", path, n.Name, a.Status, a.Body)
				}
			})
		}
		c.Sleep(10 * time.Millisecond)
	}
	c.Error("no leader")
}

const (
	holdThroughElection = `performance { rpc_hold_timeout = "30s" }`
	bootstrapRefused    = "ACL bootstrap no longer allowed"
)

func TestInitialManagementTokenPrecedesFirstRequests(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{"PUT /v1/acl/bootstrap": bootstrapRefused, "PUT /v1/kv/key": "true", "GET /v1/catalog/nodes": `"Node"`} {
		Run(t, 0, 0, aclDenyConfig, func(c *Cluster) {
			for _, name := range []string{"s1", "s2", "s3"} {
				c.Add(name, true, "bootstrap_expect = 3", holdThroughElection)
			}
			c.expectDuringElection(request, want)
		})
	}
}

func TestInitialManagementTokenPrecedesBootstrapWhenACLsAreEnabled(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "connect { enabled = false }", func(c *Cluster) {
		servers := c.Running()
		for _, s := range servers {
			s.Kill()
		}
		for _, s := range servers {
			s.hcl = append(s.hcl, aclDenyConfig, holdThroughElection, "connect { enabled = true }") // the leader writes the CA first
			s.Start()
		}
		c.expectDuringElection("PUT /v1/acl/bootstrap", bootstrapRefused)
		c.Leader().Put("key", "value")
	})
}

// A script waits for a leader before it bootstraps ACLs with the secret that the configuration already has.
func TestPublicEndpointsIgnoreAnUnknownToken(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `acl { tokens { default = "`+managementToken+`" } }`, func(c *Cluster) {
		c.Add("s1", true, "bootstrap_expect = 1", `acl { enabled = true default_policy = "deny" }`)
		c.Add("c1", false, `acl { enabled = true default_policy = "deny" }`)
		c.Add("c2", false)
		c.Sleep(10 * time.Second)
		for _, n := range c.Running() {
			for _, path := range []string{"status/leader", "status/peers", "catalog/datacenters", "coordinate/datacenters", "connect/ca/roots", "agent/connect/ca/roots"} {
				if a := n.Request("GET", "/v1/"+path, ""); !a.OK() {
					t.Errorf("%s at %s: %d %s", path, n.Name, a.Status, a.Body)
				}
			}
		}
	})
}
