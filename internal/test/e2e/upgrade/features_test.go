//go:build e2e

package upgrade

import (
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestKVHistoryNeedsEveryServer(t *testing.T) {
	dir := t.TempDir()
	bootstrap := object{"server": true, "bootstrap": true, "performance": object{"raft_multiplier": 1}, "autopilot": object{"server_stabilization_time": "1h"}}
	enabled, mixed := newAgent(t, dir, "enabled", bootstrap), newAgent(t, dir, "mixed", bootstrap)
	enabled.startUpgraded()
	mixed.startUpgraded()
	joinOld := func(name string, leader *agent) *agent {
		a := newAgent(t, dir, name, object{"server": true, "retry_join": []string{leader.Addr("serf_lan")}})
		a.start(binaryOf("0.1.0"))
		return a
	}
	const enable, peers, history = "PUT /v1/kv-history/settings/", "/v1/operator/raft/configuration", "/v1/kv/a?history&stale"
	enabled.must(enable, "")
	enabled.must("PUT /v1/kv/a", "1")
	enabled.must("PUT /v1/kv/a", "2")
	var token struct{ AccessorID string }
	enabled.get("/v1/acl/token/self", &token)
	enabled.waitFor(history, token.AccessorID)
	revisions := enabled.must("GET "+history, "")
	enabled.Kill()
	enabled.start(proccluster.Binary())
	enabled.waitReady()
	enabled.waitFor(history, revisions)

	peer, late := joinOld("peer", mixed), joinOld("late", enabled)
	mixed.waitFor(peers, `"peer"`)
	for request, body := range map[string]string{enable: "", "PUT /v1/snapshot": enabled.must("GET /v1/snapshot", "")} {
		if _, err := mixed.try(rootToken, request, body); err == nil || !strings.Contains(err.Error(), "does not support kv-history") {
			t.Fatalf("%s with an old peer: %v", request, err)
		}
	}
	mixed.must("DELETE /v1/kv-history/revisions/a", "")
	mixed.must("PUT /v1/kv/a", "replicated")
	peer.waitFor("/v1/kv/a?raw&stale", "replicated")

	proccluster.Must(t, enabled.WaitLog("does not support kv-history"))
	if strings.Contains(enabled.must("GET "+peers, ""), `"late"`) {
		t.Fatal("the old server was added to Raft")
	}
	for _, a := range []*agent{peer, late} {
		a.stop()
		a.start(proccluster.Binary())
	}
	late.waitFor(history, revisions)
	proccluster.Eventually(t, "KV history can be enabled", func() error { _, err := mixed.try(rootToken, enable, ""); return err })
}
