//go:build e2e

package upgrade

import (
	"encoding/json"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// beforePeerMesh is the last release without mesh traffic between peers.
const beforePeerMesh = "0.8.0"

// startExporter starts a single server that has a mesh gateway, and exports the mesh service "web" to its peer "far".
func startExporter(t *testing.T, name, binary string) *agent {
	a := newAgent(t, t.TempDir(), name, object{"server": true, "bootstrap": true, "performance": object{"raft_multiplier": 1}})
	proccluster.Must(t, a.ReservePorts("grpc_tls"))
	a.start(binary)
	a.waitReady()
	a.waitFor("/v1/connect/ca/roots", "BEGIN CERTIFICATE")
	for _, service := range []string{`"Service": "web"`, `"Service": "db"`, `"Service": "gateway", "Kind": "mesh-gateway"`,
		`"Service": "proxy", "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "web"}`} {
		a.must("PUT /v1/catalog/register", `{"Node": "n", "Address": "192.0.2.1", "Service": {"Port": 1, `+service+`}}`)
	}
	a.export("web")
	return a
}

func (a *agent) export(services ...string) {
	a.t.Helper()
	var list []object
	for _, name := range services {
		list = append(list, object{"Name": name, "Consumers": []object{{"Peer": "far"}}})
	}
	proccluster.Must(a.t, a.Call("PUT", "/v1/config", object{"Kind": "exported-services", "Name": "default", "Services": list}, nil))
}

// peerServers peers two clusters and waits for discovery in both directions. Only withMesh turns mesh traffic on.
func peerServers(acceptor, dialer, withMesh *agent) {
	acceptor.t.Helper()
	mesh := map[*agent]string{withMesh: `, "Mesh": true`}
	var token struct{ PeeringToken string }
	proccluster.Must(acceptor.t, json.Unmarshal([]byte(acceptor.must("POST /v1/peering/token", `{"PeerName": "far"`+mesh[acceptor]+`}`)), &token))
	dialer.must("POST /v1/peering/establish", `{"PeerName": "far", "PeeringToken": "`+token.PeeringToken+`"`+mesh[dialer]+`}`)
	acceptor.waitFor("/v1/health/service/web?peer=far", "192.0.2.1")
	dialer.waitFor("/v1/health/service/web?peer=far", "192.0.2.1")
}

func TestOlderPeerKeepsDiscoveryBesidePeerMesh(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"acceptor", "dialer"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			old, current := startExporter(t, "old", binaryOf(beforePeerMesh)), startExporter(t, "current", proccluster.Binary())
			if role == "acceptor" {
				peerServers(old, current, current)
			} else {
				peerServers(current, old, current)
			}
			for from, to := range map[*agent]*agent{old: current, current: old} {
				from.export("web", "db")
				to.waitFor("/v1/health/service/db?peer=far", "192.0.2.1")
				if got := to.must("GET /v1/health/connect/web?peer=far", "") + to.must("GET /v1/peering/far", ""); strings.Contains(got, "PeerMe") {
					t.Errorf("%s has its peer's mesh: %s", to.Name, got)
				}
				if strings.Contains(to.Log(), "peering stream closed") {
					t.Errorf("%s lost its stream", to.Name)
				}
			}
		})
	}
}

func TestOnlyPeerMeshEndsRollback(t *testing.T) {
	t.Parallel()
	a, far := startExporter(t, "server", binaryOf(beforePeerMesh)), startExporter(t, "far", proccluster.Binary())
	a.restart(proccluster.Binary())
	peerServers(far, a, far) // the peer sends its mesh
	a.snapshot()
	a.must("PUT /v1/catalog/register", `{"Node": "n", "Address": "192.0.2.1", "Service": {"Service": "copy", "Connect": {"PeerMeta": {"Protocol": "tcp"}}}}`)
	a.restart(binaryOf(beforePeerMesh))
	a.waitFor("/v1/catalog/service/copy", "192.0.2.1")
	far.export("web", "db")
	a.waitFor("/v1/health/service/db?peer=far", "192.0.2.1")

	a.restart(proccluster.Binary())
	peerServers(far, a, a)
	a.waitFor("/v1/health/connect/web?peer=far", "PeerMeta")
	for _, inSnapshot := range []bool{false, true} {
		if inSnapshot {
			a.snapshot()
		}
		a.stop()
		a.start(binaryOf(beforePeerMesh))
		if code, err := a.Wait(proccluster.Timeout); err != nil || code == 0 || !strings.Contains(a.LatestLog(), "needs Lictor 0.9.0") {
			t.Fatalf("in a snapshot: %t: the older release did not refuse the feature: code %d, %v", inSnapshot, code, err)
		}
		a.start(proccluster.Binary())
		a.waitFor("/v1/health/connect/web?peer=far&consistent", "PeerMeta")
	}
}

func TestPeerMeshNeedsEveryServer(t *testing.T) {
	t.Parallel()
	leader := startExporter(t, "leader", binaryOf(beforePeerMesh))
	join := object{"retry_join": []string{leader.Addr("serf_lan")}}
	client := newAgent(t, t.TempDir(), "client", join)
	client.start(proccluster.Binary())
	client.waitReady()
	refused := func(a *agent, want string) {
		t.Helper()
		if _, err := a.try(rootToken, "POST /v1/peering/token", `{"PeerName": "far", "Mesh": true}`); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("want %q, got %v", want, err)
		}
		if got := a.must("GET /v1/peerings", ""); got != "[]" {
			t.Fatalf("a refused request has stored %s", got)
		}
	}
	refused(client, "needs servers of release 0.9.0")

	leader.Set(object{"autopilot": object{"server_stabilization_time": "1h"}})
	leader.restart(proccluster.Binary())
	old := newAgent(t, t.TempDir(), "old", join, object{"server": true})
	old.start(binaryOf(beforePeerMesh))
	leader.waitFor("/v1/operator/raft/configuration", `"old"`)
	refused(leader, "does not support peer-mesh")
	leader.must("POST /v1/peering/token", `{"PeerName": "far"}`)
	old.waitFor("/v1/peering/far?stale", "PENDING")
}
