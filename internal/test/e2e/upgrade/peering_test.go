//go:build e2e

package upgrade

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/peering"
)

func TestPeeringNeedsEveryServer(t *testing.T) {
	dir := t.TempDir()
	leader := newAgent(t, dir, "leader", object{"server": true, "bootstrap": true,
		"performance": object{"raft_multiplier": 1}, "autopilot": object{"server_stabilization_time": "1h"}})
	leader.startUpgraded()
	old := newAgent(t, dir, "old", object{"server": true, "retry_join": []string{leader.Addr("serf_lan")}})
	old.start(binaryOf("0.1.0"))
	leader.waitFor("/v1/operator/raft/configuration", `"old"`)

	authority, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	token, err := json.Marshal(object{"Protocol": peering.Protocol, "CA": []string{string(authority.Cert)}, "ServerAddresses": []string{old.Addr("serf_lan")},
		"ServerName": "far", "PeerID": "id", "EstablishmentSecret": "secret", "Remote": object{"Datacenter": "dc2"}})
	if err != nil {
		t.Fatal(err)
	}
	body := `{"PeerName": "far", "PeeringToken": "` + base64.StdEncoding.EncodeToString(token) + `"}`
	if _, err := leader.try(rootToken, "POST /v1/peering/establish", body); err == nil || !strings.Contains(err.Error(), "does not support peering") {
		t.Fatalf("establish with an old server: %v", err)
	}
	leader.must("DELETE /v1/peering/far", "")
	leader.must("PUT /v1/kv/after", "replicated")
	old.waitFor("/v1/kv/after?stale&raw", "replicated")
}
