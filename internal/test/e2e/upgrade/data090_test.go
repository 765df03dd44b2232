//go:build e2e

package upgrade

import (
	"encoding/json"

	"lictor/internal/test/kit/proccluster"
)

// tablesOf090 lists the tables that 0.9.0 added, except peering-routes, whose rows last only while a peering is established.
var tablesOf090 = []string{"peer-meshes", "peer-mesh-services"}

// writeFeaturesOf090 turns mesh traffic on for the peering that writeFeatures created.
func (d dataset) writeFeaturesOf090(server, peer *agent) {
	peer.waitFor("/v1/connect/ca/roots", "BEGIN CERTIFICATE")
	for _, service := range []string{`"Service": "gateway", "Kind": "mesh-gateway"`,
		`"Service": "proxy", "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "exported"}`} {
		peer.must("PUT /v1/catalog/register", `{"Node": "far", "Address": "192.0.2.6", "Service": {"Port": 89, `+service+`}}`)
	}
	var generated struct{ PeeringToken string }
	proccluster.Must(peer.t, json.Unmarshal([]byte(peer.must("POST /v1/peering/token", d.expand(`{"PeerName": "@", "Mesh": true}`))), &generated))
	server.must("POST /v1/peering/establish", d.expand(`{"PeerName": "@", "Meta": {"owner": "@"}, "Mesh": true, "PeeringToken": "`)+generated.PeeringToken+`"}`)
	d.verifyFeaturesOf090(server)
	// The import has taken the dataset's free virtual IP.
	server.must("PUT /v1/catalog/register", `{"Node": "brief", "Address": "192.0.2.9", "Service": {"Service": "brief", "Port": 90, "Connect": {"Native": true}}}`)
	server.must("PUT /v1/catalog/deregister", `{"Node": "brief"}`)
}

func (d dataset) verifyFeaturesOf090(server *agent) {
	server.t.Helper()
	server.waitFor(d.expand("/v1/peering/@"), `"PeerMesh":true`)
	server.waitFor(d.expand("/v1/health/connect/exported?peer=@"), "PeerMeta")
}
