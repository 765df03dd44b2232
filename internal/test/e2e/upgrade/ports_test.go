//go:build e2e

package upgrade

import (
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestNamedPortsNeedEveryServer(t *testing.T) {
	dir := t.TempDir()
	leader := newAgent(t, dir, "leader", object{"server": true, "bootstrap": true, "ae_interval": "1s",
		"performance": object{"raft_multiplier": 1}, "autopilot": object{"server_stabilization_time": "1h"}})
	leader.startUpgraded()
	peer := newAgent(t, dir, "peer", object{"server": true, "retry_join": []string{leader.Addr("serf_lan")}})
	client := newAgent(t, dir, "client", object{"retry_join": []string{leader.Addr("serf_lan")}})
	peer.start(binaryOf("0.1.0"))
	client.start(binaryOf("0.1.0"))
	leader.waitFor("/v1/operator/raft/configuration", `"peer"`)

	const ports = `"Ports":[{"Name":"admin","Port":81,"Default":false},{"Name":"http","Port":80,"Default":true}]`
	const health = "/v1/health/service/web?stale"
	for request, body := range map[string]string{
		"PUT /v1/catalog/register": `{"Node":"external","Address":"192.0.2.1","Service":{"Service":"db",` + ports + `}}`,
		"PUT /v1/txn":              `[{"Service":{"Verb":"set","Node":"leader","Service":{"Service":"db",` + ports + `}}}]`,
	} {
		if _, err := leader.try(rootToken, request, body); err == nil || !strings.Contains(err.Error(), "does not support named-ports") {
			t.Fatalf("%s with an old peer: %v", request, err)
		}
	}
	leader.must("PUT /v1/agent/service/register", `{"Name":"web",`+ports+`}`)
	peer.waitFor(health, `"Port":80,`)
	if body := leader.must("GET "+health, ""); strings.Contains(body, "Ports") {
		t.Fatalf("named ports were stored with an old peer: %s", body)
	}

	peer.stop()
	peer.start(proccluster.Binary())
	peer.waitFor(health, ports)
	client.waitFor("/v1/health/service/web", `"Port":80,`)
	client.waitFor("/v1/catalog/service/web", `"ServicePort":80,`)
}
