//go:build e2e

package upgrade

import (
	"encoding/json"
	"fmt"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// startPeer starts the cluster that a fixture's peerings dial. Like the fixture, it has an address that no other test uses.
func startPeer(t *testing.T) *agent {
	const addr = "127.0.65.6"
	peer := newAgent(t, t.TempDir(), "peer", object{"server": true, "bootstrap": true, "bind_addr": addr, "addresses": object{"grpc_tls": addr}})
	proccluster.Must(t, peer.ReservePorts("grpc_tls"))
	peer.start(previousBinary)
	peer.waitReady()
	return peer
}

// writeFeatures adds KV history, named ports and a peering with an imported service to a dataset.
func (d dataset) writeFeatures(server, peer *agent) {
	var generated struct{ PeeringToken string }
	proccluster.Must(peer.t, json.Unmarshal([]byte(peer.must("POST /v1/peering/token", d.expand(`{"PeerName": "@"}`))), &generated))
	peer.must("PUT /v1/catalog/register", `{"Node": "far", "Address": "192.0.2.6", "Service": {"Service": "exported", "Port": 86}}`)
	peer.must("PUT /v1/config", fmt.Sprintf(`{"Kind": "exported-services", "Name": "default",
		"Services": [{"Name": "exported", "Consumers": [{"Peer": %q}, {"Peer": %q}]}]}`, inSnapshot, inLog))
	for _, w := range [][2]string{
		{"POST /v1/peering/establish", `{"PeerName": "@", "Meta": {"owner": "@"}, "PeeringToken": "` + generated.PeeringToken + `"}`},
		{"PUT /v1/kv-history/settings/@/history/", `{"MaxRevisions": 7, "MaxAge": "` + century + `"}`},
		{"PUT /v1/kv/@/history/key", "old"},
		{"PUT /v1/kv/@/history/key", "new"},
		{"PUT /v1/kv/@/history/deleted", "old"},
		{"DELETE /v1/kv/@/history/deleted", ""},
		{"PUT /v1/catalog/register", `{"Node": "@", "SkipNodeUpdate": true,
			"Service": {"Service": "@-ports", "Ports": [{"Name": "admin", "Port": 87}, {"Name": "http", "Port": 88, "Default": true}]}}`},
	} {
		server.must(d.expand(w[0]), d.expand(w[1]))
	}
	for _, r := range featureReads {
		server.waitFor(d.expand(r[0]), d.expand(r[1]))
	}
}

// featureReads pairs paths with a part of their response.
var featureReads = [][2]string{
	{"/v1/peering/@", `"owner":"@"`},
	{"/v1/health/service/exported?peer=@", "192.0.2.6"},
	{"/v1/kv/@/history/key?history", `"Value":"b2xk"`},
	{"/v1/kv-history/deleted/@/", "@/history/deleted"},
	{"/v1/health/service/@-ports", `{"Name":"admin","Port":87,`},
}

// verifyFeatures checks that the binary under test serves what writeFeatures wrote.
func (d dataset) verifyFeatures(server *agent) {
	server.t.Helper()
	for _, r := range featureReads {
		server.waitFor(d.expand(r[0]), d.expand(r[1]))
	}
}
