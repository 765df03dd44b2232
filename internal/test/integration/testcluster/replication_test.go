package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// replicationConfig makes dc1 the primary datacenter. Every agent uses its management token.
func replicationConfig(replicateTokens bool, extraACL string) string {
	return fmt.Sprintf(`primary_datacenter = "dc1" acl { enabled = true default_policy = "deny" enable_token_replication = %t %s
		tokens { initial_management = %[3]q agent = %[3]q default = %[3]q replication = %[3]q } }`, replicateTokens, extraACL, managementToken)
}

// mustPut sends a PUT request that must succeed, and returns the decoded response.
func (n *Node) mustPut(path, body string) map[string]any {
	n.cluster.Helper()
	a := n.Request("PUT", path, body)
	var fields map[string]any
	if err := json.Unmarshal([]byte(a.Body), &fields); err != nil || !a.OK() {
		n.cluster.Fatalf("%s at %s: %d %s\n%s", path, n.Name, a.Status, a.Body, n.cluster.logs())
	}
	return fields
}

// newToken creates a token that may write all keys.
func (n *Node) newToken(name string, local bool) (accessor, secret string) {
	n.cluster.Helper()
	n.mustPut("/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": "key_prefix \"\" { policy = \"write\" }"}`, name))
	n.cluster.Eventually("the policy is replicated", func() bool { return n.Request("GET", "/v1/acl/policy/name/"+name, "").OK() })
	t := n.mustPut("/v1/acl/token", fmt.Sprintf(`{"Local": %t, "Policies": [{"Name": %q}]}`, local, name))
	return t["AccessorID"].(string), t["SecretID"].(string)
}

// readStatus returns the HTTP status of reading a missing key with a token. It is granted if the read is allowed.
func (n *Node) readStatus(secret string) int {
	return n.Request("GET", "/v1/kv/none?token="+secret, "").Status
}

const granted = http.StatusNotFound

// replicatedIndexes returns the indexes of the replicated tables. Any write to a table changes its index.
func (n *Node) replicatedIndexes() string {
	var all []string
	for _, path := range []string{"/v1/acl/policies", "/v1/acl/roles", "/v1/acl/tokens", "/v1/config/service-defaults", "/v1/connect/intentions"} {
		all = append(all, n.Request("GET", path, "").Header.Get("X-Consul-Index"))
	}
	return strings.Join(all, " ")
}

// replicationStatus is the response of /v1/acl/replication.
type replicationStatus struct {
	Enabled, Running                                           bool
	SourceDatacenter, ReplicationType                          string
	ReplicatedIndex, ReplicatedRoleIndex, ReplicatedTokenIndex uint64
	LastSuccess, LastError                                     time.Time
	LastErrorMessage                                           string
}

func (n *Node) replication() replicationStatus {
	n.cluster.Helper()
	var s replicationStatus
	a := n.Request("GET", "/v1/acl/replication", "")
	if err := json.Unmarshal([]byte(a.Body), &s); err != nil || !a.OK() {
		n.cluster.Fatalf("%d %s", a.Status, a.Body)
	}
	return s
}

// Creations, updates and deletions in the primary datacenter are replicated. Unchanged rows are not rewritten, even after a leader
// change.
func TestSecondaryReplicatesPrimary(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 1, replicationConfig(true, ""), func(f *Federation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2)
		accessor, secret := primary.newToken("writers", false)
		role := primary.mustPut("/v1/acl/role", `{"Name": "r", "Policies": [{"Name": "writers"}]}`)["ID"].(string)
		byRole := primary.mustPut("/v1/acl/token", `{"Roles": [{"Name": "r"}]}`)["SecretID"].(string)
		for _, body := range []string{`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`, `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`,
			`{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 100, "Service": "web"}]}`} {
			if a := primary.Request("PUT", "/v1/config", body); !a.OK() {
				t.Fatalf("%s: %d %s", body, a.Status, a.Body)
			}
		}
		if a := primary.Request("PUT", "/v1/connect/intentions/exact?source=a&destination=web", `{"Action": "allow"}`); !a.OK() {
			t.Fatalf("intention: %d %s", a.Status, a.Body)
		}
		for _, n := range secondary.Running() {
			secondary.Eventually("everything is replicated", func() bool {
				return n.readStatus(secret) == granted && n.readStatus(byRole) == granted && n.Request("GET", "/v1/config/service-splitter/web", "").OK() &&
					strings.Contains(n.Get("/v1/connect/intentions"), `"SourceName":"a"`)
			})
		}
		follower := secondary.Follower()
		secondary.Eventually("the status reports success", func() bool {
			s := follower.replication()
			return s.Enabled && s.Running && s.SourceDatacenter == "dc1" && s.ReplicationType == "tokens" && !s.LastSuccess.IsZero() &&
				fmt.Sprint(s.ReplicatedIndex) == primary.Request("GET", "/v1/acl/policies", "").Header.Get("X-Consul-Index") &&
				s.ReplicatedRoleIndex > 0 && s.ReplicatedTokenIndex > 0
		})
		if s := primary.replication(); s != (replicationStatus{}) {
			t.Errorf("the primary datacenter is replicating: %+v", s)
		}

		before := follower.replicatedIndexes()
		secondary.Sleep(10 * time.Minute)
		old := secondary.Leader()
		if a := old.Request("POST", "/v1/operator/raft/transfer-leader", ""); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		secondary.Eventually("a new leader is replicating", func() bool {
			return secondary.Leader() != old && follower.replication().Running && !follower.replication().LastSuccess.IsZero()
		})
		secondary.Sleep(5 * time.Minute)
		if after := follower.replicatedIndexes(); after != before {
			t.Errorf("without any change indexes went from %s to %s", before, after)
		}

		primary.mustPut("/v1/acl/role/"+role, `{"Name": "r2"}`)
		if a := primary.Request("DELETE", "/v1/acl/token/"+accessor, ""); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		primary.Request("DELETE", "/v1/config/service-splitter/web", "")
		for _, n := range secondary.Running() {
			secondary.Eventually("updates and deletions are replicated", func() bool {
				return n.readStatus(secret) == http.StatusForbidden && n.readStatus(byRole) == http.StatusForbidden && n.Request("GET", "/v1/config/service-splitter/web", "").Status == 404 &&
					n.Request("GET", "/v1/acl/role/name/r2", "").OK()
			})
		}
	})
}

// A new policy or config entry is replicated within 300 ms.
func TestReplicationIsPrompt(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, replicationConfig(true, ""), func(f *Federation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		f.DC(2).Sleep(time.Minute)
		for i := range 4 {
			name := fmt.Sprint("p", i)
			primary.mustPut("/v1/acl/policy", fmt.Sprintf(`{"Name": %q}`, name))
			primary.Request("PUT", "/v1/config", fmt.Sprintf(`{"Kind": "service-defaults", "Name": %q}`, name))
			f.DC(2).Sleep(300 * time.Millisecond)
			for _, path := range []string{"/v1/acl/policy/name/", "/v1/config/service-defaults/"} {
				if a := secondary.Request("GET", path+name, ""); !a.OK() {
					t.Errorf("%s%s: %d %s", path, name, a.Status, a.Body)
				}
			}
		}
	})
}

// A secondary forwards writes of replicated data to the primary datacenter. Local tokens are valid only in the datacenter that
// created them.
func TestWritesInSecondary(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, replicationConfig(true, ""), func(f *Federation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		for _, n := range f.DC(2).Running() {
			accessor, secret := n.newToken("by-"+n.Name, false)
			if status := primary.readStatus(secret); status != granted {
				t.Errorf("a token made at %s: %d", n.Name, status)
			}
			f.DC(2).Eventually("the token is replicated", func() bool { return n.readStatus(secret) == granted })
			if changed := n.mustPut("/v1/acl/token/"+accessor, `{"Description": "changed"}`); changed["Description"] != "changed" {
				t.Errorf("%v", changed)
			}
			if a := n.Request("DELETE", "/v1/acl/token/"+accessor, ""); !a.OK() || primary.readStatus(secret) != http.StatusForbidden {
				t.Errorf("deleted at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "`+n.Name+`", "Protocol": "grpc"}`); !a.OK() || !primary.Request("GET", "/v1/config/service-defaults/"+n.Name, "").OK() {
				t.Errorf("an entry written at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("PUT", "/v1/connect/intentions/exact?source=a&destination="+n.Name, `{"Action": "deny"}`); !a.OK() || !strings.Contains(primary.Get("/v1/connect/intentions"), n.Name) {
				t.Errorf("an intention written at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("PUT", "/v1/acl/bootstrap", ""); a.Status != http.StatusForbidden {
				t.Errorf("bootstrap at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		if a := primary.Request("PUT", "/v1/acl/policy?dc=dc2", `{"Name": "round"}`); !a.OK() || !primary.Request("GET", "/v1/acl/policy/name/round", "").OK() {
			t.Errorf("write through the secondary: %d %s", a.Status, a.Body)
		}

		accessor, local := secondary.newToken("local", true)
		client := f.DC(2).Node("dc2-c1")
		f.DC(2).Sleep(3 * time.Minute)
		if secondary.readStatus(local) != granted || client.readStatus(local) != granted {
			t.Errorf("a local token is rejected in its own datacenter: %d, %d", secondary.readStatus(local), client.readStatus(local))
		}
		for name, a := range map[string]Response{
			"in the primary":       primary.Request("GET", "/v1/kv/none?token="+local, ""),
			"sent there":           secondary.Request("GET", "/v1/kv/none?dc=dc1&token="+local, ""),
			"sent there by client": client.Request("GET", "/v1/kv/none?dc=dc1&token="+local, ""),
			"for a snapshot":       secondary.Request("GET", "/v1/snapshot?dc=dc1&token="+local, ""),
			"to write a policy":    secondary.Request("PUT", "/v1/acl/policy?token="+local, `{"Name": "x"}`),
		} {
			explained := strings.Contains(a.Body, `the token is local to datacenter "dc2"`)
			if a.Status != http.StatusForbidden || strings.Contains(a.Body, accessor) || explained != (name != "in the primary") {
				t.Errorf("a local token of another datacenter, %s: %d %s", name, a.Status, a.Body)
			}
		}
		_, primaryLocal := primary.newToken("ours", true)
		f.DC(2).Sleep(time.Minute)
		if got := secondary.readStatus(primaryLocal); got != http.StatusForbidden {
			t.Errorf("the primary's local token in the secondary: %d", got)
		}
		if a := secondary.Request("DELETE", "/v1/acl/token/"+accessor, ""); !a.OK() || secondary.readStatus(local) != http.StatusForbidden {
			t.Errorf("%d %s", a.Status, a.Body)
		}
		method := `{"Name": "m", "Type": "jwt", "TokenLocality": %q, "Config": {"JWTValidationPubKeys": ["x"]}}`
		if a := secondary.Request("PUT", "/v1/acl/auth-method", fmt.Sprintf(method, "global")); a.OK() || !strings.Contains(a.Body, "TokenLocality") {
			t.Errorf("a global auth method: %d %s", a.Status, a.Body)
		}
	})
}

// Without token replication, tokens are resolved in the primary datacenter. The down policy applies during a partition, and a token
// revoked meanwhile is denied within one TTL after the link heals.
func TestGlobalTokensWithoutTokenReplication(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		policy           string
		cached, uncached int // expected status for tokens that were and were not resolved before the partition
	}{
		{"allow", granted, granted},
		{"deny", http.StatusForbidden, http.StatusForbidden},
		{"extend-cache", granted, http.StatusInternalServerError},
		{"async-cache", granted, http.StatusInternalServerError},
	} {
		t.Run(c.policy, func(t *testing.T) {
			Federate(t, 2, 1, 1, replicationConfig(false, fmt.Sprintf("down_policy = %q", c.policy)), func(f *Federation) {
				primary, secondary, client := f.DC(1).Leader(), f.DC(2).Leader(), f.DC(2).Node("dc2-c1")
				accessor, secret := primary.newToken("writers", false)
				_, local := primary.newToken("local", true)
				_, other := primary.newToken("other", false)
				for _, n := range f.DC(2).Running() {
					if got := n.readStatus(secret); got != granted {
						t.Fatalf("a token of the primary datacenter at %s: %d", n.Name, got)
					}
					for _, unknown := range []string{local, "5d1c4d1e-9a5e-4a0b-8a39-000000000000", "<hidden>"} {
						if got := n.readStatus(unknown); got != http.StatusForbidden {
							t.Errorf("%s at %s: %d", unknown, n.Name, got)
						}
					}
					for _, dc := range []string{"", "dc=dc1&"} { // a token's holder need not know where it is stored
						if a := n.Request("GET", "/v1/acl/token/self?"+dc+"token="+secret, ""); !a.OK() || !strings.Contains(a.Body, accessor) {
							t.Errorf("%s with %q: %d %s", n.Name, dc, a.Status, a.Body)
						}
					}
					if a := n.Request("GET", "/v1/acl/token/self?dc=dc2&token="+secret, ""); a.Status != http.StatusForbidden {
						t.Errorf("%s returned a token that dc2 does not store: %d %s", n.Name, a.Status, a.Body)
					}
					if a := n.Request("GET", "/v1/acl/token/self?token="+local, ""); a.Status != http.StatusForbidden {
						t.Errorf("%s returned another datacenter's local token: %d %s", n.Name, a.Status, a.Body)
					}
					if a := n.Request("PUT", "/v1/acl/token", `{"Local": true}`); a.Status != 500 || a.Body != "Local tokens are disabled" {
						t.Errorf("%s: %d %s", n.Name, a.Status, a.Body)
					}
				}
				f.Partition(1, 2)
				f.DC(2).Sleep(time.Minute) // twice the TTL
				for _, n := range []*Node{secondary, client} {
					if a := n.Request("GET", "/v1/kv/none?token="+other, ""); c.policy == "deny" && !strings.Contains(a.Body, "down_policy") {
						t.Errorf("the denial does not say why: %s", a.Body)
					}
					if got := n.readStatus(secret); got != c.cached {
						t.Errorf("%s: cached token at %s: %d", c.policy, n.Name, got)
					}
					if got := n.readStatus(other); got != c.uncached {
						t.Errorf("%s: uncached token at %s: %d", c.policy, n.Name, got)
					}
				}
				if a := primary.Request("DELETE", "/v1/acl/token/"+accessor, ""); !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				f.Net.HealAll()
				f.DC(2).Eventually("the primary datacenter answers again", func() bool { return secondary.readStatus(other) == granted && client.readStatus(other) == granted })
				for _, n := range []*Node{secondary, client} {
					n.readStatus(secret) // async-cache serves the cached result once more
				}
				f.DC(2).Sleep(31 * time.Second)
				for _, n := range []*Node{secondary, client} {
					if got := n.readStatus(secret); got != http.StatusForbidden {
						t.Errorf("revoked token at %s: %d", n.Name, got)
					}
				}
			})
		})
	}
}

// A token revocation or policy change in the primary datacenter takes effect in the secondary within the TTL, with or without token
// replication. Blocking queries that use the token fail.
func TestRevocationReachesTheSecondary(t *testing.T) {
	t.Parallel()
	const ttl = 10 * time.Second
	for _, replicateTokens := range []bool{true, false} {
		t.Run(fmt.Sprint("token replication ", replicateTokens), func(t *testing.T) {
			Federate(t, 2, 1, 1, replicationConfig(replicateTokens, fmt.Sprintf("token_ttl = %q policy_ttl = %[1]q", ttl)), func(f *Federation) {
				primary := f.DC(1).Leader()
				f.DC(2).Leader().Put("there", "v")
				accessor, secret := primary.newToken("writers", false)
				_, changed := primary.newToken("readers", false)
				var waits []chan Response
				for _, n := range f.DC(2).Running() {
					f.DC(2).Eventually("the tokens are valid", func() bool { return n.readStatus(secret) == granted && n.readStatus(changed) == granted })
					index := n.Request("GET", "/v1/kv/there?token="+secret, "").Header.Get("X-Consul-Index")
					done := make(chan Response, 1)
					go func() { done <- n.Request("GET", "/v1/kv/there?wait=25s&index="+index+"&token="+secret, "") }()
					waits = append(waits, done)
				}
				if a := primary.Request("DELETE", "/v1/acl/token/"+accessor, ""); !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				id := map[string]any{}
				if err := json.Unmarshal([]byte(primary.Get("/v1/acl/policy/name/readers")), &id); err != nil {
					t.Fatal(err)
				}
				primary.mustPut("/v1/acl/policy/"+id["ID"].(string), `{"Name": "readers", "Rules": ""}`)
				f.DC(2).Sleep(ttl + 2*time.Second)
				for i, n := range f.DC(2).Running() {
					if a, b := n.readStatus(secret), n.readStatus(changed); a != http.StatusForbidden || b != http.StatusForbidden {
						t.Errorf("%s: %s after the revocation: %d, and after the change of the policy: %d", n.Name, ttl, a, b)
					}
					if a := <-waits[i]; a.Status != http.StatusForbidden {
						t.Errorf("%s: the blocking query returned %d %s", n.Name, a.Status, a.Body)
					}
				}
			})
		})
	}
}

// Replication resumes after a partition, a leader change in the primary, a snapshot restore in either datacenter, and a restart of
// the secondary.
func TestReplicationResumesAfterFaults(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 0, replicationConfig(true, ""), func(f *Federation) {
		secondary := f.DC(2)
		awaitPolicy := func(description, name string) {
			t.Helper()
			secondary.Eventually(description, func() bool { return secondary.Leader().Request("GET", "/v1/acl/policy/name/"+name, "").OK() })
		}
		policy := func(name string) { f.DC(1).Leader().mustPut("/v1/acl/policy", `{"Name": "`+name+`"}`) }
		policy("first")
		awaitPolicy("a policy is replicated", "first")

		f.Partition(1, 2)
		policy("cut")
		secondary.Eventually("the status reports the error", func() bool {
			s := secondary.Leader().replication()
			return s.LastError.After(s.LastSuccess) && s.LastErrorMessage != ""
		})
		if secondary.Leader().Request("GET", "/v1/acl/policy/name/cut", "").OK() {
			t.Error("the link is not cut")
		}
		f.Net.HealAll()
		awaitPolicy("the policy created during the partition is replicated", "cut")

		snapshot := f.DC(1).Leader().Get("/v1/snapshot")
		policy("undone")
		awaitPolicy("the policy created after the snapshot is replicated", "undone")
		if a := f.DC(1).Leader().Request("PUT", "/v1/snapshot", snapshot); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		secondary.Eventually("the policy that the restore removed is deleted", func() bool {
			return secondary.Leader().Request("GET", "/v1/acl/policy/name/undone", "").Status == 404
		})
		policy("redone")
		awaitPolicy("replication resumes after the restore", "redone")

		if a := f.DC(1).Leader().Request("POST", "/v1/operator/raft/transfer-leader", ""); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		f.DC(1).Eventually("a policy can be created", func() bool { return f.DC(1).Leader().Request("PUT", "/v1/acl/policy", `{"Name": "later"}`).OK() })
		awaitPolicy("replication resumes after the leader change", "later")

		snapshot = secondary.Leader().Get("/v1/snapshot")
		policy("after")
		awaitPolicy("the policy created after the secondary's snapshot is replicated", "after")
		secondary.Sleep(5 * time.Second) // lets the next blocking query reach the primary datacenter
		if a := secondary.Leader().Request("PUT", "/v1/snapshot", snapshot); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		restored := time.Now()
		awaitPolicy("the policy that the restore removed is replicated again", "after")
		if took := time.Since(restored); took > 5*time.Second {
			t.Errorf("replication after the local restore took %s", took)
		}

		for _, n := range secondary.Running() {
			n.Shutdown()
		}
		policy("meanwhile")
		for _, n := range secondary.all {
			n.Start()
		}
		awaitPolicy("replication resumes after a restart", "meanwhile")
	})
}

// Without acl:write, policies and roles are replicated but tokens are not, and the status says why. The placeholder for a redacted
// secret is not a valid token.
func TestReplicationTokenWithoutWrite(t *testing.T) {
	t.Parallel()
	extra := `primary_datacenter = "dc1" acl { enabled = true default_policy = "allow" enable_token_replication = true tokens { initial_management = "` + managementToken + `" } }`
	Federate(t, 2, 1, 0, extra, func(f *Federation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		policy := primary.mustPut("/v1/acl/policy?token="+managementToken, `{"Name": "replication", "Rules": "acl = \"read\""}`)["ID"].(string)
		secret := primary.mustPut("/v1/acl/token?token="+managementToken, `{"Policies": [{"Name": "replication"}]}`)["SecretID"].(string)
		if a := secondary.Request("PUT", "/v1/agent/token/replication", `{"Token": "`+secret+`"}`); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		f.DC(2).Eventually("policies are replicated, and the status says why tokens are not", func() bool {
			s := secondary.replication()
			return s.ReplicatedIndex > 0 && s.ReplicatedTokenIndex == 0 && strings.Contains(s.LastErrorMessage, "acl:write")
		})
		if a := secondary.Request("GET", "/v1/acl/tokens?token=<hidden>", ""); a.Status != http.StatusForbidden {
			t.Errorf("%d %s", a.Status, a.Body)
		}
		primary.mustPut("/v1/acl/policy/"+policy+"?token="+managementToken, `{"Name": "replication", "Rules": "acl = \"write\""}`)
		f.DC(2).Eventually("tokens are replicated with acl:write", func() bool { return secondary.Request("GET", "/v1/acl/tokens?token="+managementToken, "").OK() })
	})
}

// Until a new secondary has replicated tokens, it resolves them in the primary datacenter, so an operator can set its replication
// token. Afterwards it uses only the replicated tokens.
func TestSetReplicationTokenInNewSecondary(t *testing.T) {
	t.Parallel()
	extra := `primary_datacenter = "dc1" acl { enabled = true default_policy = "deny" enable_token_replication = true tokens { initial_management = "` + managementToken + `" default = "` + managementToken + `" } }`
	Federate(t, 2, 3, 1, extra, func(f *Federation) {
		f.DC(2).Eventually("the status names the token that is refused", func() bool {
			return strings.HasPrefix(f.DC(2).Leader().replication().LastErrorMessage, "replication token: Permission denied")
		})
		f.DC(2).Sleep(3 * time.Minute) // lets the retry backoff grow
		for _, n := range f.DC(2).Running() {
			if a := n.Request("GET", "/v1/agent/self?token=5d1c4d1e-9a5e-4a0b-8a39-000000000000", ""); a.Status != http.StatusForbidden {
				t.Errorf("unknown token at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("GET", "/v1/acl/token/self?token="+managementToken, ""); !a.OK() || !strings.Contains(a.Body, managementToken) {
				t.Errorf("a token of the primary datacenter reads itself at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("PUT", "/v1/agent/token/replication?token="+managementToken, `{"Token": "`+managementToken+`"}`); !a.OK() {
				t.Fatalf("at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		secondary, start := f.DC(2).Leader(), time.Now()
		f.DC(2).Eventually("tokens are replicated", func() bool { return secondary.replication().ReplicatedTokenIndex > 0 })
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("a new token is tried after %s", took)
		}
		f.Partition(1, 2)
		for _, n := range f.DC(2).Running() {
			f.DC(2).Eventually("the replicated token is valid at "+n.Name, func() bool { return n.readStatus(managementToken) == granted })
			if got := n.readStatus("5d1c4d1e-9a5e-4a0b-8a39-000000000000"); got != http.StatusForbidden {
				t.Errorf("%s still resolves tokens in the primary datacenter: %d", n.Name, got)
			}
		}
	})
}
