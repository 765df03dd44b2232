package testcluster

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/problem"
	"lictor/internal/peering"
)

// twoClusters runs two unconnected clusters. In these tests, each calls the other "far".
func twoClusters(t *testing.T, servers int, test func(acceptor, dialer *Cluster)) {
	Run(t, servers, 0, "ports { grpc_tls = 8503 }", func(a *Cluster) {
		a.WithOtherCluster(servers, func(b *Cluster) { test(a, b) })
	})
}

func (c *Cluster) atLeader(method, path, body string) string {
	c.Helper()
	a := c.Leader().Request(method, path, body)
	if !a.OK() {
		c.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return a.Body
}

func (c *Cluster) peeringToken() string {
	var reply struct{ PeeringToken string }
	if err := json.Unmarshal([]byte(c.atLeader("POST", "/v1/peering/token", `{"PeerName": "far"}`)), &reply); err != nil {
		c.Fatal(err)
	}
	return reply.PeeringToken
}

func establishBody(token string) string {
	return `{"PeerName": "far", "PeeringToken": "` + token + `"}`
}

func peerClusters(a, b *Cluster) {
	b.atLeader("POST", "/v1/peering/establish", establishBody(a.peeringToken()))
	for _, c := range []*Cluster{a, b} {
		c.atLeader("PUT", "/v1/config", `{"Kind": "exported-services", "Name": "default", "Services": [
			{"Name": "web", "Consumers": [{"Peer": "far"}]}, {"Name": "private", "Consumers": [{"Peer": "other"}]}]}`)
		c.awaitPeering(peering.Active)
	}
}

func (c *Cluster) awaitPeering(state string) {
	c.Helper()
	c.Eventually("the peering is "+state, func() bool { return strings.Contains(c.Leader().Get("/v1/peering/far"), state) })
}

func (c *Cluster) registerOn(node, service string) {
	c.Helper()
	c.atLeader("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "10.9.9.9", "Service": {"Service": %q},
		"Check": {"Name": "private", "Status": "warning", "Output": "private"}}`, node, service))
}

func (c *Cluster) awaitImported(nodes ...string) {
	c.Helper()
	for _, n := range c.Running() {
		c.Eventually(fmt.Sprint(n.Name, " has imported ", nodes), func() bool {
			var rows []catalog.Entry
			return json.Unmarshal([]byte(n.Get("/v1/health/service/web?peer=far&stale")), &rows) == nil &&
				slices.EqualFunc(rows, nodes, func(e catalog.Entry, node string) bool { return e.Node.Node == node })
		})
	}
}

func TestPeeringSurvivesLeaderChanges(t *testing.T) {
	t.Parallel()
	twoClusters(t, 3, func(a, b *Cluster) {
		peerClusters(a, b)
		var nodes []string
		for i, c := range []*Cluster{a, b} {
			old := c.Leader()
			old.Kill()
			nodes = append(nodes, fmt.Sprint("n", i))
			a.registerOn(nodes[i], "web")
			b.registerOn(nodes[i], "web")
			a.awaitImported(nodes...)
			b.awaitImported(nodes...)
			old.Start()
			c.WaitStable()
		}
		added := a.Add("s4", true)
		b.Eventually("the dialer learns the new server", func() bool { return strings.Contains(b.Leader().Get("/v1/peering/far"), added.Addr) })
	})
}

func TestPeeringResyncsAfterCutRestartAndRestore(t *testing.T) {
	t.Parallel()
	twoClusters(t, 1, func(a, b *Cluster) {
		peerClusters(a, b)
		for _, pair := range [][2]*Cluster{{a, b}, {b, a}} {
			from, to := pair[0], pair[1]
			from.registerOn("n1", "web")
			to.awaitImported("n1")
			exporter, importer := from.atLeader("GET", "/v1/snapshot", ""), to.atLeader("GET", "/v1/snapshot", "")

			a.Net.Cut(a.Leader().Addr, b.Leader().Addr)
			a.awaitPeering(peering.Failing)
			b.awaitPeering(peering.Failing)
			from.atLeader("PUT", "/v1/catalog/deregister", `{"Node": "n1"}`)
			from.registerOn("n2", "web")
			n := to.Leader()
			n.Shutdown()
			n.Start()
			to.awaitImported("n1")
			a.Heal()
			to.awaitImported("n2")
			if got := b.Leader().Problems.LastError(problem.PeeringFailed); got != "" {
				a.Errorf("the problem remains: %s", got)
			}

			to.atLeader("PUT", "/v1/snapshot", importer)
			to.awaitImported("n2")
			from.atLeader("PUT", "/v1/snapshot", exporter)
			to.awaitImported("n1")
		}
	})
}

func TestPeeringDeletionReachesAnUnreachablePeer(t *testing.T) {
	t.Parallel()
	twoClusters(t, 1, func(a, b *Cluster) {
		for _, pair := range [][2]*Cluster{{a, b}, {b, a}} {
			from, to := pair[0], pair[1]
			peerClusters(a, b)
			from.registerOn("n1", "web")
			to.awaitImported("n1")
			a.Net.Cut(a.Leader().Addr, b.Leader().Addr)
			from.atLeader("DELETE", "/v1/peering/far", "")
			from.awaitImported()
			to.awaitPeering(peering.Failing)
			a.Heal()
			to.awaitPeering(peering.Terminated)
			to.awaitLogged(`peer has deleted the peering: peer=far`)
			to.awaitImported()
		}
	})
}

func TestPeeringShowsOnlyExportedData(t *testing.T) {
	t.Parallel()
	twoClusters(t, 1, func(a, b *Cluster) {
		b.registerOn("n1", "web")
		b.registerOn("n1", "private")
		local := b.atLeader("GET", "/v1/internal/ui/node/n1", "")
		a.registerOn("private", "private")
		a.registerOn("n1", "private")
		a.registerOn("n1", "web")
		peerClusters(a, b)
		b.awaitImported("n1")
		for _, path := range strings.Fields(`catalog/nodes catalog/services catalog/service/web catalog/node/n1 catalog/node-services/n1 health/node/n1
			health/checks/web health/state/warning health/service/web internal/ui/nodes internal/ui/node/n1 internal/ui/services`) {
			got := b.atLeader("GET", "/v1/"+path+"?peer=far", "")
			if strings.Contains(got, "private") || !strings.Contains(got, `"PeerName":"far"`) && got != `{"web":[]}` {
				a.Errorf("%s: %s", path, got)
			}
			if got := b.Leader().Get("/v1/" + path + "?peer=other"); strings.Contains(got, "web") || strings.Contains(got, "n1") {
				a.Errorf("%s of an unknown peer: %s", path, got)
			}
		}
		b.atLeader("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "web", "Peer": "other", "Failover": {"Targets": [{"Peer": "far"}]}}}`)
		if got := b.atLeader("GET", "/v1/query/q/execute", ""); !strings.Contains(got, `"PeerName":"far","Failovers":1`) || !strings.Contains(got, "n1") {
			a.Errorf("prepared query: %s", got)
		}
		a.atLeader("DELETE", "/v1/config/exported-services/default", "")
		b.awaitImported()
		if got := b.atLeader("GET", "/v1/internal/ui/node/n1", ""); got != local {
			a.Errorf("the local node changed from %s to %s", local, got)
		}
	})
}

func TestPeeringTokenWorksOnce(t *testing.T) {
	t.Parallel()
	twoClusters(t, 1, func(a, b *Cluster) {
		c := a.otherCluster(2, 1)
		defer c.stopAgents()
		replaced, token := a.peeringToken(), a.peeringToken()
		if got := b.Leader().Request("POST", "/v1/peering/establish", establishBody(replaced)); got.Status != http.StatusForbidden {
			a.Errorf("replaced token: %+v", got)
		}
		dialers, statuses := []*Cluster{b, c, b, c}, make([]int, 4)
		var all sync.WaitGroup
		for i, dialer := range dialers {
			n := dialer.Leader()
			all.Go(func() { statuses[i] = n.Request("POST", "/v1/peering/establish", establishBody(token)).Status })
		}
		all.Wait()
		if !slices.Equal(slices.Sorted(slices.Values(statuses)), []int{200, 403, 403, 403}) {
			a.Fatalf("statuses: %v", statuses)
		}
		winner := slices.Index(statuses, http.StatusOK)
		dialers[winner].awaitPeering(peering.Active)

		peerClusters(a, dialers[winner^1]) // revokes the winner's stream secret
		a.registerOn("n1", "web")
		dialers[winner^1].awaitImported("n1")
		a.Sleep(20 * time.Second)
		dialers[winner].awaitPeering(peering.Failing)
		dialers[winner].awaitImported()
		failed, refused := dialers[winner].Leader().Problems.LastError(problem.PeeringFailed), a.Leader().Problems.LastError(problem.PeeringRefused)
		if failed == "" || refused == "" {
			a.Errorf("with a revoked secret, the dialer reports %q and the acceptor %q", failed, refused)
		}

		var fields struct{ EstablishmentSecret string }
		if err := json.NewDecoder(base64.NewDecoder(base64.StdEncoding, strings.NewReader(token))).Decode(&fields); err != nil {
			a.Fatal(err)
		}
		for _, cluster := range []*Cluster{a, b, c} {
			text := cluster.logs() + cluster.Leader().Get("/v1/peerings")
			for _, secret := range []string{token, fields.EstablishmentSecret, "StreamSecret", "PRIVATE KEY"} {
				if strings.Contains(text, secret) {
					a.Errorf("logs or reads contain %.30s", secret)
				}
			}
		}
	})
}

// This covers the Go client's TestAPI_Peering_GenerateToken_Read_Establish_Delete, which package apisuite leaves out.
func TestPeeringLifecycle(t *testing.T) {
	t.Parallel()
	twoClusters(t, 1, func(a, b *Cluster) {
		expect := func(c *Cluster, state string) {
			c.Helper()
			type shown struct {
				Name, State string
				Meta        map[string]string
			}
			var one shown
			var all []shown
			if json.Unmarshal([]byte(c.Leader().Get("/v1/peering/far")), &one) != nil || json.Unmarshal([]byte(c.Leader().Get("/v1/peerings")), &all) != nil ||
				one.Name != "far" || one.State != state || one.Meta["foo"] != "bar" || len(all) != 1 || all[0].State != state {
				c.Errorf("got %+v and the list %+v, want state %s and the Meta", one, all, state)
			}
		}
		var reply struct{ PeeringToken string }
		if err := json.Unmarshal([]byte(a.atLeader("POST", "/v1/peering/token", `{"PeerName": "far", "Meta": {"foo": "bar"}}`)), &reply); err != nil {
			a.Fatal(err)
		}
		expect(a, peering.Pending)
		b.atLeader("POST", "/v1/peering/establish", `{"PeerName": "far", "Meta": {"foo": "bar"}, "PeeringToken": "`+reply.PeeringToken+`"}`)
		a.Sleep(500 * time.Millisecond) // of simulated time: the dialer connects at once
		expect(a, peering.Active)
		expect(b, peering.Active)
		a.atLeader("DELETE", "/v1/peering/far", "")
		a.Eventually("the peering is gone", func() bool { return a.Leader().Request("GET", "/v1/peering/far", "").Status == http.StatusNotFound })
	})
}
