package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/federationstate"
)

// federateWithStates starts datacenters with one server each, which use gateway federation but reach each other directly.
func federateWithStates(t *testing.T, datacenters int, scenario func(f *Federation)) {
	inFederation(t, func(f *Federation, dir string) {
		issuer := newCertIssuer(&Cluster{TB: f.TB, dir: dir})
		for i := range datacenters {
			name := fmt.Sprintf("dc%d", i+1)
			c := &Cluster{TB: f.TB, Net: f.Net, dir: dir, extra: fmt.Sprintf("datacenter = %q", name), site: i + 1}
			f.All = append(f.All, c)
			n := c.Add(name+"-s1", true, "bootstrap_expect = 1", replicationConfig(false, ""), issuer.issue(name, "server", name),
				"connect { enabled = true enable_mesh_gateway_wan_federation = true }")
			if i == 0 {
				c.WaitStable()
			} else {
				f.DC(1).Leader().putEventually("/v1/agent/join/"+n.Addr+"?wan=1", "")
			}
		}
		f.WaitStable()
		scenario(f)
	})
}

// registerGateway registers the datacenter's only mesh gateway. It is not marked, so that the servers keep connecting directly.
func (c *Cluster) registerGateway(address, output string) {
	c.Helper()
	c.Leader().putEventually("/v1/catalog/register", fmt.Sprintf(`{"Node": "g", "Address": "10.9.9.9",
		"Service": {"Kind": "mesh-gateway", "Service": "gateway", "Address": %q, "Port": 8443},
		"Check": {"CheckID": "c", "Name": "c", "ServiceID": "gateway", "Status": "passing", "Output": %q}}`, address, output))
}

func (c *Cluster) awaitGateways(want string) {
	c.Helper()
	c.Eventually("the federation states are "+want, func() bool {
		var states []federationstate.State
		if json.Unmarshal([]byte(c.Leader().Get("/v1/internal/federation-states")), &states) != nil {
			return false
		}
		var got []string
		for _, s := range states {
			for _, e := range s.MeshGateways {
				got = append(got, s.Datacenter+"="+e.Service.Address)
			}
		}
		return strings.Join(got, " ") == want
	})
}

func TestFederationStatesReplicate(t *testing.T) {
	t.Parallel()
	federateWithStates(t, 3, func(f *Federation) {
		awaitAll := func(want string) {
			for _, c := range f.running() {
				c.awaitGateways(want)
			}
		}
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		f.DC(1).registerGateway("a", "")
		f.DC(2).registerGateway("b", "")
		awaitAll("dc1=a dc2=b")
		snapshot := primary.Get("/v1/snapshot")
		f.DC(2).registerGateway("moved", "")
		f.DC(3).registerGateway("c", "")
		const all = "dc1=a dc2=moved dc3=c"
		awaitAll(all)

		primary.putEventually("/v1/snapshot", snapshot)
		awaitAll(all)

		f.DC(1).Sleep(time.Minute)
		lists := func() string {
			return primary.Get("/v1/internal/federation-states") + secondary.Get("/v1/internal/federation-states")
		}
		before := lists()
		f.DC(2).registerGateway("moved", "other output")
		if a := secondary.Request("DELETE", "/v1/operator/federation-state/dc3", ""); a.Status != http.StatusConflict {
			t.Errorf("deleting the state of a live datacenter: %d %s", a.Status, a.Body)
		}
		f.DC(3).Leader().Kill()
		f.DC(1).Sleep(10 * time.Minute)
		if after := lists(); after != before {
			t.Errorf("check output or an outage changed the states from\n%s\nto\n%s", before, after)
		}

		if a := secondary.Request("DELETE", "/v1/operator/federation-state/dc3", ""); !a.OK() {
			t.Fatalf("deleting the state of a removed datacenter: %d %s", a.Status, a.Body)
		}
		f.DC(1).Sleep(time.Minute)
		awaitAll("dc1=a dc2=moved")
		f.DC(3).all[0].Start()
		f.WaitStable()
		awaitAll(all)
	})
}

// With an invalid replication token, a secondary datacenter can neither read the primary's state nor report its own.
func TestPrimaryPushesItsFederationState(t *testing.T) {
	t.Parallel()
	federateWithStates(t, 2, func(f *Federation) {
		f.DC(1).registerGateway("a", "")
		f.DC(2).registerGateway("b", "")
		f.DC(1).awaitGateways("dc1=a dc2=b")
		f.DC(2).Leader().putEventually("/v1/agent/token/replication", `{"Token": "00000000-0000-4000-8000-00000000dead"}`)
		f.DC(1).Sleep(time.Minute)

		f.DC(1).registerGateway("moved", "")
		f.DC(2).registerGateway("unreported", "")
		f.DC(2).awaitGateways("dc1=moved dc2=unreported")
		f.DC(1).Sleep(time.Minute)
		f.DC(1).awaitGateways("dc1=moved dc2=b")

		f.DC(2).Leader().putEventually("/v1/agent/token/replication", `{"Token": "`+managementToken+`"}`)
		f.DC(1).awaitGateways("dc1=moved dc2=unreported")
	})
}
