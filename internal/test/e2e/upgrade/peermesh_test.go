//go:build e2e

package upgrade

import (
	"testing"

	"lictor/internal/test/kit/proccluster"
)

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

// Each release dials the other. Discovery and the peer's mesh must survive an upgrade of one side and a rollback of the other.
func TestReleasePeersWithBuild(t *testing.T) {
	t.Parallel()
	for role, binaries := range map[string][2]string{
		"acceptor": {previousBinary, proccluster.Binary()},
		"dialer":   {proccluster.Binary(), previousBinary},
	} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			acceptor, dialer := startExporter(t, "acceptor", binaries[0]), startExporter(t, "dialer", binaries[1])
			var token struct{ PeeringToken string }
			proccluster.Must(t, acceptor.Call("POST", "/v1/peering/token", object{"PeerName": "far", "Mesh": true}, &token))
			dialer.must("POST /v1/peering/establish", `{"PeerName": "far", "Mesh": true, "PeeringToken": "`+token.PeeringToken+`"}`)
			for _, a := range []*agent{acceptor, dialer} {
				a.waitFor("/v1/health/connect/web?peer=far", "PeerMeta")
			}

			acceptor.restart(binaries[1])
			dialer.restart(binaries[0])
			for from, to := range map[*agent]*agent{acceptor: dialer, dialer: acceptor} {
				from.export("web", "db")
				to.waitFor("/v1/health/service/db?peer=far", "192.0.2.1")
				to.waitFor("/v1/health/connect/web?peer=far", "PeerMeta")
			}
		})
	}
}
