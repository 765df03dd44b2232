package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

const managementToken = "3c9f7b0e-65f5-4a3e-9c0c-0a4f2d6c7d11"

const aclDenyConfig = `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + managementToken + `" agent = "` + managementToken + `" default = "` + managementToken + `" } }`

// A new token is valid on every agent immediately, although followers apply the log later.
func TestNewTokenIsValidOnEveryAgent(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, aclDenyConfig, func(c *Cluster) {
		leader := c.Leader()
		c.Eventually("ACLs are initialized", func() bool { return leader.Request("GET", "/v1/acl/tokens", "").OK() })
		for i := range 10 {
			a := leader.Request("PUT", "/v1/acl/token", fmt.Sprintf(`{"Description": "%d", "NodeIdentities": [{"NodeName": "x", "Datacenter": "dc1"}]}`, i))
			var token struct{ SecretID string }
			if err := json.Unmarshal([]byte(a.Body), &token); err != nil || !a.OK() {
				t.Fatalf("%d %s", a.Status, a.Body)
			}
			for _, n := range c.Running() {
				if a := n.Request("GET", "/v1/acl/token/self?token="+token.SecretID, ""); !a.OK() {
					t.Errorf("at %s: %d %s", n.Name, a.Status, a.Body)
				}
				if a := n.Request("GET", "/v1/catalog/nodes?stale&token="+token.SecretID, ""); !a.OK() {
					t.Errorf("at %s, a stale read: %d %s", n.Name, a.Status, a.Body)
				}
			}
		}
		for _, n := range c.Running() {
			if a := n.Request("GET", "/v1/catalog/nodes?token=00000000-1111-2222-3333-444444444444", ""); a.Status != 403 {
				t.Errorf("unknown token at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
	})
}

// A blocking query fails immediately when its token is revoked or loses the permission: on servers, on client agents and across
// datacenters. Cached results are not served afterwards.
func TestBlockingQueryEndsWhenPermissionIsLost(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 1, aclDenyConfig, func(f *Federation) {
		remote := f.DC(2).Leader()
		put := func(path, body, field string) string {
			t.Helper()
			var row map[string]any
			if a := remote.Request("PUT", path, body); !a.OK() || json.Unmarshal([]byte(a.Body), &row) != nil {
				t.Fatalf("PUT %s: %d %s", path, a.Status, a.Body)
			}
			return row[field].(string)
		}
		remote.PutWithRetry("k", "1")
		for _, n := range append(f.DC(1).Running(), f.DC(2).Running()...) {
			for _, narrowed := range []bool{false, true} {
				policy := put("/v1/acl/policy", `{"Name": "read", "Rules": "key \"k\" { policy = \"read\" }"}`, "ID")
				accessor := put("/v1/acl/token", `{"Policies": [{"Name": "read"}]}`, "AccessorID")
				var token struct{ SecretID string }
				if err := json.Unmarshal([]byte(remote.Get("/v1/acl/token/"+accessor)), &token); err != nil {
					t.Fatal(err)
				}
				path := "/v1/kv/k?dc=dc2&token=" + token.SecretID
				for _, mode := range []string{"", "&cached"} {
					f.DC(1).Eventually("the token is valid at "+n.Name, func() bool { return n.Request("GET", path+mode, "").OK() })
				}
				index := n.Request("GET", path, "").Header.Get("X-Consul-Index")
				modes := []string{"", "&stale", "&consistent", "&cached"}
				ended := make(chan Response, len(modes))
				for _, mode := range modes {
					go func() { ended <- n.Request("GET", path+"&wait=5m&index="+index+mode, "") }()
				}
				f.DC(1).Sleep(2 * time.Second)
				if len(ended) > 0 {
					a := <-ended
					t.Fatalf("%s: the query did not block: %d %s", n.Name, a.Status, a.Body)
				}
				start, want := time.Now(), "ACL not found"
				if narrowed {
					want = "Permission denied"
					put("/v1/acl/policy/"+policy, `{"Name": "read", "Rules": "key \"other\" { policy = \"read\" }"}`, "ID")
				} else if a := remote.Request("DELETE", "/v1/acl/token/"+accessor, ""); !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				for range modes {
					a := <-ended
					if took := time.Since(start); a.Status != http.StatusForbidden || !strings.Contains(a.Body, want) || took > time.Second {
						t.Errorf("%s: the blocking query ended after %s with %d %s", n.Name, took, a.Status, a.Body)
					}
				}
				refused := func(a Response) bool { return a.Status == http.StatusForbidden && strings.Contains(a.Body, want) }
				f.DC(1).Eventually("a stale read is refused, too, at "+n.Name, func() bool { // the server may be lagging
					return refused(n.Request("GET", path+"&stale", ""))
				})
				for _, mode := range []string{"", "&consistent", "&cached"} {
					if a := n.Request("GET", path+mode, ""); !refused(a) {
						t.Errorf("%s, afterwards, %q: %d %s", n.Name, mode, a.Status, a.Body)
					}
				}
				remote.Request("DELETE", "/v1/acl/policy/"+policy, "")
			}
		}
	})
}

// A server that has not yet applied a token's deletion still denies read-only transactions and snapshots.
func TestLaggingServerRejectsRevokedToken(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, aclDenyConfig, func(c *Cluster) {
		leader := c.Leader()
		leader.PutWithRetry("k", "1")
		for _, n := range c.Running() {
			for _, kind := range []string{"transaction", "snapshot"} {
				var token struct{ AccessorID, SecretID string }
				a := leader.Request("PUT", "/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`)
				if err := json.Unmarshal([]byte(a.Body), &token); err != nil || !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				reads := map[string]func() Response{
					"transaction": func() Response {
						return n.Request("PUT", "/v1/txn?token="+token.SecretID, `[{"KV": {"Verb": "get", "Key": "k"}}]`)
					},
					"snapshot": func() Response { return n.Request("GET", "/v1/snapshot?token="+token.SecretID, "") },
				}
				if a := reads[kind](); !a.OK() {
					t.Fatalf("%s at %s: %d %s", kind, n.Name, a.Status, a.Body)
				}
				if a := leader.Request("DELETE", "/v1/acl/token/"+token.AccessorID, ""); !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				if a := reads[kind](); a.Status != http.StatusForbidden {
					t.Errorf("%s at %s with a deleted token: %d, %d bytes", kind, n.Name, a.Status, len(a.Body))
				}
			}
		}
	})
}
