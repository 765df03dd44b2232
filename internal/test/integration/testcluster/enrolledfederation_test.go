package testcluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/enrollment"
	"lictor/internal/schema"
)

const globalManagement = "6f1f6d2e-5c0a-4b57-9d3e-0a7c1b9e4d21"

func runEnrolledFederation(t *testing.T, datacenters, servers int, scenario func(f *enrolledFederation)) {
	t.Helper()
	hcl := func(string) []string {
		return []string{fmt.Sprintf("acl { tokens { default = %q } }", globalManagement)}
	}
	federateEnrolled(t, datacenters, servers, globalManagement, hcl, func(f *enrolledFederation) {
		f.awaitReplication(f.enrolled[0], f.enrolled[1:]...)
		f.awaitAddresses(f.enrolled...)
		scenario(f)
	})
}

// awaitAddresses waits until each of the datacenters has stored an address of each, which takes a few requests to the primary.
func (f *enrolledFederation) awaitAddresses(all ...*enrolledCluster) {
	f.Helper()
	for _, c := range all {
		for _, other := range all {
			has := func(d enrollment.Datacenter) bool { return slices.Contains(d.Servers, other.all[0].Addr+":8300") }
			for start := time.Now(); !slices.ContainsFunc(c.federation().Members.Datacenters, has); c.Sleep(time.Second) {
				if time.Since(start) > waitTimeout {
					f.Fatalf("%s lacks the address of %s", c.all[0].Name, other.all[0].Name)
				}
			}
		}
	}
}

// awaitReplication creates a global token in the primary, and waits until the secondaries store it.
func (f *enrolledFederation) awaitReplication(primary *enrolledCluster, secondaries ...*enrolledCluster) (secret string) {
	f.Helper()
	var token struct{ AccessorID, SecretID string }
	primary.Eventually("a token is created", func() bool {
		return json.Unmarshal([]byte(primary.Leader().Request("PUT", "/v1/acl/token", "{}").Body), &token) == nil
	})
	for _, c := range secondaries {
		c.Eventually("the token is replicated", func() bool { return strings.Contains(c.Leader().Get("/v1/acl/tokens"), token.AccessorID) })
	}
	return token.SecretID
}

func (c *enrolledCluster) clusterStatus() (s enrollment.Status) {
	_ = json.Unmarshal([]byte(c.Leader().Get("/v1/operator/cluster")), &s) // the callers check the fields
	return s
}

func (c *enrolledCluster) federation() *enrollment.Federation {
	c.Helper()
	saved, err := schema.ReadCluster(strings.NewReader(c.snapshot()))
	c.check(err)
	return saved.Federation
}

func (c *enrolledCluster) snapshot() string {
	c.Sleep(time.Millisecond) // Raft names a snapshot by its index and time
	return c.Leader().Get("/v1/snapshot")
}

func (c *enrolledCluster) refuses(path, body, text string) {
	c.Helper()
	if r := c.Leader().requestWithin(5*time.Minute, "PUT", "/v1/operator/cluster"+path, body); r.OK() || !strings.Contains(r.Body, text) {
		c.Errorf("PUT %s %s: %d %s, want an error with %q", path, body, r.Status, r.Body, text)
	}
}

func (c *enrolledCluster) restartServers() {
	for _, n := range c.servers() {
		n.Shutdown()
		n.Start()
		c.WaitStable()
	}
}

func (c *enrolledCluster) killAll() {
	for _, n := range c.Running() {
		n.Kill()
	}
}

func (f *enrolledFederation) awaitSameRoots() {
	f.Helper()
	running := f.running()
	for _, c := range f.enrolled {
		if slices.Contains(running, c.Cluster) {
			c.Eventually("the datacenters have the same roots", func() bool {
				return c.Leader().Get("/v1/operator/cluster/ca") == running[0].Leader().Get("/v1/operator/cluster/ca")
			})
			c.awaitWorking()
		}
	}
}

func TestEnrolledClusterHasNoWANUntilItFederates(t *testing.T) {
	runEnrolled(t, 3, 0, "", func(c *enrolledCluster) {
		s := c.Follower()
		if members := s.Get("/v1/agent/members?wan=1"); members != "[]" || strings.Contains(s.Get("/v1/agent/self"), `"serf_wan"`) {
			c.Errorf("a WAN pool runs: %s", members)
		}
		c.refuses("/datacenter/promote", "{}", "not federated")
		c.refuses("/token", `{"Role": "datacenter", "Datacenter": "DC1"}`, "already has")
		c.datacenterToken("dc2")
		c.Eventually("all servers gossip without a restart", func() bool { return s.countAlive("/v1/agent/members?wan=1") == 3 })
	})
}

func TestEnrolledFederationRotates(t *testing.T) {
	runEnrolledFederation(t, 2, 3, func(f *enrolledFederation) {
		dc1, dc2 := f.enrolled[0], f.enrolled[1]
		dc2.refuses("/rotate-ca", `{"Step": "trust"}`, "not the primary")
		dc2.refuses("/rotate-wan-key", "", "not the primary")
		wan, lan := dc1.federation().Members.WANKeys, dc1.host(dc1.Leader()).GossipKeys()
		dc2.operate("PUT", "/rotate-gossip-key", "")
		dc2.Leader().putEventually("/v1/kv/k", "v")
		if r := dc2.Leader().Request("POST", "/v1/operator/keyring", `{"Key": "HS5lJ+XuTlYKWaeGYyG+/A=="}`); !r.OK() {
			f.Fatalf("install a key: %d %s", r.Status, r.Body)
		}
		if f.All[0].Sleep(5 * time.Second); !slices.Equal(dc2.federation().Members.WANKeys, wan) || !slices.Equal(dc1.host(dc1.Leader()).GossipKeys(), lan) {
			f.Error("a change of dc2's LAN keys has reached the WAN or dc1")
		}
		dc1.operate("PUT", "/rotate-wan-key", "")
		dc1.rotateCA("trust", "switch", "finish")
		f.awaitSameRoots()
		if keys := dc2.federation().Members.WANKeys; len(keys) != 1 || keys[0] == wan[0] {
			f.Errorf("dc2 has the WAN keys %q after the rotation of %q", keys, wan)
		}
		dc2.restartServers()
		f.WaitStable()
		if got := dc1.Node("dc1-c1").remoteValue(2, "k"); got != "v" {
			f.Errorf("dc1 reads %q from dc2", got)
		}
	})
}

func TestSecondaryWorksAloneAndCatchesUp(t *testing.T) {
	runEnrolledFederation(t, 2, 1, func(f *enrolledFederation) {
		dc1, dc2 := f.enrolled[0], f.enrolled[1]
		f.Partition(1, 2)
		dc1.rotateCA("trust")
		dc1.refuses("/rotate-ca", `{"Step": "switch"}`, "trust step: dc2")
		dc1.refuses("/rotate-wan-key", "", "WAN key: dc2")
		for _, step := range []string{"switch", "finish", "trust", "switch", "finish"} {
			dc1.operate("PUT", "/rotate-ca", fmt.Sprintf(`{"Step": %q, "Force": true}`, step))
			dc1.awaitWorking()
		}
		dc1.operate("PUT", "/rotate-wan-key?force", "")
		dc2.restartServers()
		if r := dc2.Leader().Request("GET", "/v1/kv/k?dc=dc1", ""); r.OK() || strings.Contains(r.Body, "No path to datacenter\n") {
			f.Errorf("a member that gossip lacks counts as unknown: %d %s", r.Status, r.Body)
		}
		dc2.Add("dc2-c2", false, f.hcl("")...)
		f.Partition(1, 2)
		dc2.Sleep(certLifetime)
		dc2.awaitWorking()
		if dc2.clusterStatus().SyncError == "" || dc2.gauge(dc2.Leader(), "primary_overdue") == 0 || !dc1.clusterStatus().Datacenters[1].Lagging {
			f.Errorf("the outage is not reported: %+v, %+v", dc1.clusterStatus(), dc2.clusterStatus())
		}
		f.Net.HealAll()
		f.awaitSameRoots()
		f.awaitReplication(dc1, dc2)
	})
}

// Much gossip is lost on the retired servers, so one server's prune often misses another, or overtakes the failure there. Serf then
// sleeps with its lock held, which hangs a test under fake time.
func TestRetiredServersAreDroppedWithoutBlockingGossip(t *testing.T) {
	runEnrolledFederation(t, 2, 3, func(f *enrolledFederation) {
		dc1 := f.enrolled[0]
		dc1.operate("PUT", "/datacenter/retire", `{"Name": "dc2", "Force": true}`)
		dc1.Sleep(5 * time.Minute) // failure detection is slow with half of the members gone
		for _, n := range dc1.servers() {
			if members := n.Get("/v1/agent/members?wan=1"); strings.Contains(members, `"Name":"dc2-`) {
				f.Errorf("%s still lists a retired server: %s", n.Name, members)
			}
		}
		f.enrolled[1].killAll()
	})
}

// These servers have failed already, so each remaining server isolates and prunes them in one pass.
func TestRetiringAFailedDatacenterDropsItsServers(t *testing.T) {
	runEnrolledFederation(t, 2, 3, func(f *enrolledFederation) {
		dc1 := f.enrolled[0]
		f.enrolled[1].killAll()
		dc1.Sleep(5 * time.Minute) // failure detection is slow with half of the members gone
		dc1.operate("PUT", "/datacenter/retire", `{"Name": "dc2"}`)
		dc1.operate("PUT", "/rotate-wan-key", "")
		dc1.awaitLogged(`dropping a failed server from the WAN pool: server=dc2-.* reason="its datacenter was retired`)
		dc1.Sleep(time.Minute)
		for _, n := range dc1.servers() {
			const path = "/v1/agent/members?wan=1"
			if members := n.Get(path); strings.Contains(members, `"Name":"dc2-`) || n.countAlive(path) != 3 {
				f.Errorf("%s should list only the three live servers: %s", n.Name, members)
			}
		}
	})
}

func TestRetirementSurvivesARestore(t *testing.T) {
	runEnrolledFederation(t, 3, 1, func(f *enrolledFederation) {
		dc1, dc2, dc3 := f.enrolled[0], f.enrolled[1], f.enrolled[2]
		snapshot, replication := dc1.snapshot(), dc3.federation().ReplicationToken
		dc1.refuses("/datacenter/retire", `{"Name": "dc3"}`, "live servers")
		dc2.refuses("/datacenter/retire", `{"Name": "dc3", "Force": true}`, "not the primary")
		dc1.operate("PUT", "/datacenter/retire", `{"Name": "dc3", "Force": true}`)
		dc1.operate("PUT", "/rotate-wan-key", "")
		keys := dc1.federation().Members.WANKeys
		dc1.Leader().putEventually("/v1/snapshot", snapshot)
		dc1.rotateCA("trust")
		for _, c := range []*enrolledCluster{dc1, dc2} {
			c.Eventually("dc3 is gone", func() bool { return len(c.Leader().Datacenters()) == 2 })
		}
		if !slices.Equal(dc1.federation().Members.WANKeys, keys) || slices.Equal(dc3.federation().Members.WANKeys, keys) {
			f.Error("the restore has changed the WAN key, or dc3 has the new one")
		}
		if dc1.Leader().Request("GET", "/v1/acl/token/self?token="+replication, "").OK() || dc3.clusterStatus().Rotation != "" {
			f.Error("dc3 keeps its replication token, or follows the CA")
		}
		if text := dc3.clusterStatus().SyncError; !strings.Contains(text, "is retired") {
			f.Errorf("dc3 reports %q", text)
		}
		f.awaitReplication(dc1, dc2)

		dc3.refuses("/datacenter/join", fmt.Sprintf(`{"Addresses": [%q]}`, dc1.Leader().Addr), "is retired")
		rejoin := fmt.Sprintf(`{"Addresses": [%q], "Token": %q}`, dc1.Leader().Addr, dc1.datacenterToken("dc3"))
		dc3.operate("PUT", "/datacenter/join", rejoin)
		f.awaitReplication(dc1, dc2, dc3)
		dc3.operate("PUT", "/datacenter/join", rejoin)
	})
}

func TestPromotionFencesTheFormerPrimary(t *testing.T) {
	runEnrolledFederation(t, 3, 1, func(f *enrolledFederation) {
		dc1, dc2, dc3 := f.enrolled[0], f.enrolled[1], f.enrolled[2]
		dc2.refuses("/datacenter/promote", "{}", "as alive")
		dc1.Leader().Kill()
		dc2.Eventually("the promotion succeeds", func() bool { return dc2.Leader().Request("PUT", "/v1/operator/cluster/datacenter/promote", "{}").OK() })
		dc2.restartServers()
		dc3.Eventually("dc3 asks for a restart", func() bool { return dc3.clusterStatus().NeedsRestart })
		dc3.Sleep(2 * time.Second)
		dc3.restartServers()
		f.awaitReplication(dc2, dc3)
		if r := dc2.Leader().Request("PUT", "/v1/acl/bootstrap", ""); r.OK() {
			f.Error("the new primary can be bootstrapped")
		}
		dc2.rotateCA("trust", "switch", "finish")

		dc1.Node("dc1-s1").Start()
		dc1.Eventually("dc1 learns of the promotion", func() bool { return dc1.clusterStatus().Primary == "dc2" })
		if r := dc1.Leader().Request("PUT", "/v1/acl/token", "{}"); r.OK() || !strings.Contains(r.Body, `is now "dc2"`) {
			f.Errorf("the former primary responds to a global write with %d %s", r.Status, r.Body)
		}
		dc1.refuses("/rotate-ca", `{"Step": "trust"}`, "not the primary")
		if tokens := dc1.Leader().Get("/v1/acl/tokens"); strings.Contains(tokens, "replication token") {
			f.Error("the former primary keeps its replication tokens")
		}

		dc1.operate("PUT", "/datacenter/join", fmt.Sprintf(`{"Addresses": [%q], "Token": %q}`, dc2.Leader().Addr, dc2.datacenterToken("dc1")))
		dc1.restartServers()
		f.awaitSameRoots()
		f.awaitReplication(dc2, dc1, dc3)
	})
}

// rebuild replaces a datacenter from a snapshot, at new addresses. With a token, it becomes a secondary of that primary.
func (f *enrolledFederation) rebuild(name, snapshot string, primary *enrolledCluster) *enrolledCluster {
	source, err := schema.ReadCluster(strings.NewReader(snapshot))
	c := f.newCluster()
	c.check(err)
	f.start(c, name, 1, func(n *Node) {
		if primary != nil {
			source = c.redeem(n, primary.datacenterToken(name), primary.Leader().Addr)
		}
		c.newFounding(n, source)
		c.check(c.host(n).Rebuild(c.Founding, strings.NewReader(snapshot)))
	})
	c.Leader().Request("PUT", "/v1/agent/force-leave/"+name+"-c1?prune", "")
	return c
}

func TestRebuiltDatacentersRejoin(t *testing.T) {
	runEnrolledFederation(t, 2, 1, func(f *enrolledFederation) {
		dc1, dc2 := f.enrolled[0], f.enrolled[1]
		dc2.Leader().Put("k", "v")
		outdated, secondary := dc1.snapshot(), dc2.snapshot()
		dc1.rotateCA("trust", "switch", "finish")
		dc1.operate("PUT", "/rotate-wan-key", "")
		dc2.killAll()
		dc2 = f.rebuild("dc2", secondary, nil)
		f.awaitSameRoots()
		f.awaitReplication(dc1, dc2)

		f.awaitAddresses(dc1, dc2)
		current := dc1.snapshot()
		dc1.killAll()
		dc1 = f.rebuild("dc1", current, nil)
		f.awaitReplication(dc1, dc2)
		if got := dc1.Leader().remoteValue(2, "k"); got != "v" {
			f.Errorf("the rebuilt dc1 reads %q from dc2", got)
		}

		roots := dc2.Leader().Get("/v1/operator/cluster/ca")
		dc1.killAll()
		dc1 = f.rebuild("dc1", outdated, nil)
		dc2.refuses("/datacenter/join", fmt.Sprintf(`{"Addresses": [%q]}`, dc1.Leader().Addr), "verify the server")
		if dc2.Sleep(2 * time.Minute); dc2.Leader().Get("/v1/operator/cluster/ca") != roots {
			f.Error("dc2 has returned to the former CA")
		}
		dc1.killAll()
		dc2.operate("PUT", "/datacenter/promote", "{}")
		dc2.restartServers()
		f.awaitReplication(dc2, f.rebuild("dc1", outdated, dc2))
	})
}

func TestEnrolledDNSReachesOtherDatacenters(t *testing.T) {
	runEnrolledFederation(t, 2, 1, func(f *enrolledFederation) {
		dc1, dc2 := f.enrolled[0], f.enrolled[1]
		offerService(dc2.Cluster, "db")
		offerService(dc1.Cluster, "web")
		defineFailover(dc1.Cluster, "db", "dc2")
		eachLookup := func(do func(n *Node, name string)) {
			for name, c := range map[string]*enrolledCluster{"db.service.dc2": dc1, "db.query": dc1, "web.service.dc1": dc2} {
				for _, n := range c.Running() {
					do(n, name)
				}
			}
		}
		awaitAnswers := func() {
			eachLookup(func(n *Node, name string) {
				n.cluster.Eventually(n.Name+" resolves "+name, func() bool { return lookup(n, name) == "192.0.2.1" })
			})
		}
		awaitAnswers()
		var host struct{ SecretID string }
		dc1.check(json.Unmarshal([]byte(dc1.Leader().Get("/v1/acl/token/"+dc1.clusterStatus().Hosts[0].DNSAccessor)), &host))
		if r := dc1.Leader().Request("GET", "/v1/acl/token/self?dc=dc2&token="+host.SecretID, ""); r.OK() {
			f.Errorf("a host reads a token that outlasts its removal: %s", r.Body)
		}
		for range 3 { // at different times before the primary creates the token again
			if r := dc1.Leader().Request("DELETE", "/v1/acl/token/"+aclstore.FederationDNSAccessor, ""); !r.OK() {
				f.Fatalf("delete the federation's DNS token: %d %s", r.Status, r.Body)
			}
			for start := time.Now(); time.Since(start) < 12*time.Second; dc1.Sleep(200 * time.Millisecond) {
				eachLookup(func(n *Node, name string) {
					if got := lookup(n, name); got != "192.0.2.1" && got != "SERVFAIL" {
						f.Fatalf("%s answers %s for %s, %v after the deletion", n.Name, got, name, time.Since(start))
					}
				})
			}
			awaitAnswers()
		}
		dc1.Leader().putEventually("/v1/catalog/register", `{"Node": "app", "Address": "192.0.2.2"}`)
		for _, n := range dc2.Running() {
			dc2.Eventually(n.Name+" gets updates again", func() bool { return lookup(n, "web.service.dc1") == "192.0.2.2" })
		}

		// No other local token gains a permission, nor a host's DNS token that an operator has narrowed.
		var own struct{ SecretID string }
		dc1.check(json.Unmarshal([]byte(dc1.Leader().Request("PUT", "/v1/acl/token",
			`{"Local": true, "TemplatedPolicies": [{"TemplateName": "builtin/dns"}]}`).Body), &own))
		var narrowed struct{ SecretID string }
		dc1.check(json.Unmarshal([]byte(dc1.Leader().Request("PUT", "/v1/acl/token/"+dc1.clusterStatus().Hosts[0].DNSAccessor,
			`{"Local": true, "ServiceIdentities": [{"ServiceName": "web"}]}`).Body), &narrowed))
		for _, secret := range []string{own.SecretID, narrowed.SecretID} {
			if got := dc1.Leader().Get("/v1/catalog/service/db?dc=dc2&token=" + secret); got != "[]" {
				f.Errorf("a local token reads %s", got)
			}
		}
	})
}

func TestRetirementRevokesUnusedTokens(t *testing.T) {
	runEnrolledFederation(t, 2, 1, func(f *enrolledFederation) {
		dc1 := f.enrolled[0]
		spare, err := enrollment.ParseJoinToken(dc1.datacenterToken("dc3"))
		dc1.check(err)
		dc3 := f.newCluster()
		f.start(dc3, "dc3", 1, func(n *Node) {
			dc3.newFounding(n, dc3.redeem(n, dc1.datacenterToken("dc3"), dc1.Leader().Addr))
			dc3.check(dc3.host(n).Found(dc3.Founding))
		})
		dc1.operate("PUT", "/datacenter/retire", `{"Name": "dc3", "Force": true}`)
		dc3.refuses("/datacenter/join", fmt.Sprintf(`{"Addresses": [%q], "Token": %q}`, dc1.Leader().Addr, spare.Encode()), "revoked")
	})
}
