package testcluster

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// replicatedPair is a primary, and a secondary that has replicated a config entry, the mesh CA and a key from it.
type replicatedPair struct {
	*Cluster           // the secondary
	primary, secondary *Node
	snapshot           string // of the primary
}

func runReplicatedPairs(t *testing.T, scenarios map[string]func(*replicatedPair)) {
	t.Parallel()
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			settings := func(name string) []string {
				if name == "dc2-s1" {
					return []string{`primary_datacenter = "dc1"`, kvReplicationConfig(1, "g/", "g/")}
				}
				return []string{`primary_datacenter = "dc1"`}
			}
			FederateWith(t, 2, 1, 0, settings, func(f *Federation) {
				p := &replicatedPair{Cluster: f.DC(2), primary: f.DC(1).Leader(), secondary: f.DC(2).Leader()}
				p.write("old")
				p.awaitReplicated()
				p.snapshot = p.primary.Get("/v1/snapshot")
				scenario(p)
			})
		})
	}
}

func (p *replicatedPair) write(name string) {
	p.primary.putEventually("/v1/config", `{"Kind": "service-defaults", "Name": "`+name+`"}`)
	p.primary.putEventually("/v1/kv/g/"+name, "1")
}

// replicatedData summarizes a datacenter's config entries, keys and trust domain.
func (n *Node) replicatedData() string {
	var all []string
	for _, e := range decodeJSON[[]struct{ Name string }](n.cluster, n.Get("/v1/config/service-defaults")) {
		all = append(all, e.Name)
	}
	roots := decodeJSON[struct{ TrustDomain string }](n.cluster, n.Get("/v1/connect/ca/roots"))
	return strings.Join(append(append(all, n.cluster.keys("g/")...), roots.TrustDomain), " ")
}

func (p *replicatedPair) awaitReplicated() {
	p.Helper()
	p.Sleep(20 * time.Second) // a new datacenter's CA has started by then
	p.Eventually("the replicas equal the source", func() bool { return p.secondary.replicatedData() == p.primary.replicatedData() })
	if p.stoppedRoles() != 0 {
		p.Error("replication is reported as stopped")
	}
}

func (p *replicatedPair) stoppedRoles() (n int) {
	for line := range strings.Lines(p.secondary.Get("/v1/agent/metrics?format=prometheus")) {
		if strings.HasPrefix(line, "consul_leader_replication_origin_changed{") && strings.HasSuffix(line, " 1\n") {
			n++
		}
	}
	return n
}

// rebuildPrimary replaces the primary with a new cluster, restores a snapshot unless it is "", and joins the WAN.
func (p *replicatedPair) rebuildPrimary(snapshot string) {
	p.primary.Kill()
	if err := os.RemoveAll(p.primary.Cfg.DataDir()); err != nil {
		p.Fatal(err)
	}
	p.Sleep(2 * time.Minute)
	p.primary.Start()
	if snapshot != "" {
		p.primary.putEventually("/v1/snapshot", snapshot)
	}
	p.primary.cluster.WaitStable()
	p.primary.putEventually("/v1/agent/join/"+p.secondary.Addr+"?wan=1", "")
}

// expectStopped checks that the replicas outlast a rebuild of the primary, also under a restarted leader.
func (p *replicatedPair) expectStopped() {
	p.Helper()
	before := p.secondary.replicatedData()
	p.rebuildPrimary("")
	p.write("new")
	for range 2 {
		p.Sleep(3 * time.Minute)
		if got, stopped := p.secondary.replicatedData(), p.stoppedRoles(); got != before || stopped != 2 {
			p.Fatalf("the replicas are %q, want %q; %d roles are stopped, want 2", got, before, stopped)
		}
		p.secondary.restartWith("")
	}
	p.Eventually("the restarted leader has stopped again", func() bool { return p.stoppedRoles() == 2 })
}

func TestReplicationStopsForAnEmptySource(t *testing.T) {
	runReplicatedPairs(t, map[string]func(*replicatedPair){
		"until a restore": func(p *replicatedPair) {
			p.expectStopped()
			p.primary.putEventually("/v1/snapshot", p.snapshot)
			p.write("later")
			p.awaitReplicated()
		},
		"until an operator accepts it": func(p *replicatedPair) {
			p.expectStopped()
			if a := p.secondary.Request("POST", "/v1/operator/accept-source", ""); a.Status != http.StatusBadRequest {
				p.Errorf("without a source: %d %s", a.Status, a.Body)
			}
			if a := p.secondary.Request("POST", "/v1/operator/accept-source?source=dc1", ""); !a.OK() || strings.Count(a.Body, "PreviousOrigin") != 2 {
				p.Fatalf("%d %s", a.Status, a.Body)
			}
			p.awaitReplicated()
		},
		"after an import from Consul": func(p *replicatedPair) {
			p.Sleep(time.Second) // snapshots are named by their time
			export := p.primary.Request("GET", "/v1/snapshot?format=consul&consul-version=1.16.4", "")
			if !export.OK() {
				p.Fatalf("export: %d %s", export.Status, export.Body)
			}
			p.primary.Settings = "await_restore = true"
			p.rebuildPrimary(export.Body)
			p.write("later")
			p.awaitReplicated()
			p.primary.Settings = ""
			p.expectStopped()
		},
	})
}

func TestReplicationNeedsNoAcceptance(t *testing.T) {
	runReplicatedPairs(t, map[string]func(*replicatedPair){
		"both restore their own snapshots": func(p *replicatedPair) {
			own := p.secondary.Get("/v1/snapshot")
			p.write("rolled-back")
			p.awaitReplicated()
			p.primary.putEventually("/v1/snapshot", p.snapshot)
			p.secondary.putEventually("/v1/snapshot", own)
			p.write("later")
			p.awaitReplicated()
		},
		"a rebuilt former primary is promoted again": func(p *replicatedPair) {
			p.secondary.hcl = p.secondary.hcl[:2] // without kv_replication
			p.secondary.restartWith(`primary_datacenter = "dc2"`)
			p.primary.Settings = `primary_datacenter = "dc2"`
			p.rebuildPrimary("")
			p.Eventually("dc1 has replicated dc2", func() bool { return p.primary.Request("GET", "/v1/config/service-defaults/old", "").OK() })
			p.primary.restartWith("")
			p.secondary.restartWith(kvReplicationConfig(1, "g/", "g/"))
			p.write("later")
			p.awaitReplicated()
		},
	})
}

// With initial_management, an empty primary accepts the replication token.
func TestEmptyPrimaryDeletesNoTokens(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, replicationConfig(true, ""), func(f *Federation) {
		p := &replicatedPair{Cluster: f.DC(2), primary: f.DC(1).Leader(), secondary: f.DC(2).Leader()}
		_, secret := p.primary.newToken("writers", false)
		p.Sleep(time.Minute)
		p.rebuildPrimary("")
		p.Sleep(3 * time.Minute)
		if status := p.secondary.replication(); p.secondary.readStatus(secret) != granted || !strings.Contains(status.LastErrorMessage, "accept-source dc1") {
			t.Fatalf("the token is lost, or the status does not say why replication is stopped: %+v", status)
		}
		p.secondary.Request("POST", "/v1/operator/accept-source?source=dc1", "")
		p.Eventually("the token is deleted", func() bool { return p.secondary.readStatus(secret) == http.StatusForbidden })
	})
}

func TestOneServersSettingsDeleteNoOrigin(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 0, `primary_datacenter = "dc1"`, func(f *Federation) {
		f.DC(2).Sleep(time.Minute)
		odd := f.DC(2).Follower()
		odd.restartWith(`primary_datacenter = "dc2"`)
		odd.takeLeadership()
		f.DC(2).Sleep(time.Minute)
		if !strings.Contains(odd.Get("/v1/agent/metrics?format=prometheus"), "consul_leader_replication_origin_changed{") {
			t.Error("the primary's origin is no longer recorded")
		}
	})
}
