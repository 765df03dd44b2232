//go:build e2e

package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	upgradeStatus = "/v1/operator/upgrade"
	finalized     = `"Finalized":true`
	notFinalized  = `"Finalized":false`
)

// The first release had no finalization, so its data has never had one. The previous release leaves it so, as does a follower
// that runs the build.
func TestFirstLeaderFinalizesOldData(t *testing.T) {
	t.Parallel()
	f := fixture{proccluster.Releases()[0], "wal", "wal", false}
	files, _ := f.load(t)
	dir := files.extract(t)
	quickPromotion := `{"ServerStabilizationTime": "1s", "LastContactThreshold": "5s", "MaxTrailingLogs": 250}`
	first, _ := f.agents(t, dir, "127.0.0.1")
	first.start(previousBinary)
	first.waitReady()
	first.must("PUT /v1/operator/autopilot/configuration", quickPromotion)
	servers := []*agent{first}
	addServer := func() {
		s := newAgent(t, dir, fmt.Sprint("server", len(servers)+1), object{"server": true, "retry_join": []string{first.Addr("serf_lan")}})
		s.start(previousBinary)
		servers = append(servers, s)
		first.waitForVoters(len(servers))
	}
	addServer()
	addServer()

	upgraded := servers[1]
	setLeader(first)
	upgraded.restart(proccluster.Binary())
	upgraded.waitFor(upgradeStatus, notFinalized)
	first.expectSessionCheck(false)

	setLeader(upgraded)
	upgraded.expectSessionCheck(true) // the first request already finds the cluster finalized
	for _, s := range servers {
		s.waitFor(upgradeStatus, finalized)
		proccluster.Eventually(t, "the servers agree", func() error {
			nodes := []string{"client", "server", "server2", "server3"}
			return compare(s.tables().stable(nodes...), upgraded.tables().stable(nodes...))
		})
	}

	upgraded.restart(previousBinary)
	addServer() // the previous release must know the finalization, or it would admit no server
	for _, s := range servers {
		s.waitFor(upgradeStatus, finalized)
		inSnapshot.verify(s)
		inLog.verify(s)
	}
}

// expectSessionCheck registers a check as consul-esm does, and checks whether its session name was stored, which needs the finalization.
func (a *agent) expectSessionCheck(stored bool) {
	a.t.Helper()
	a.must("PUT /v1/catalog/register", `{"Node": "esm", "Address": "192.0.2.5",
		"Check": {"Name": "esm", "Type": "session", "Definition": {"SessionName": "esm"}}}`)
	if body := a.must("GET /v1/health/node/esm", ""); strings.Contains(body, "SessionName") != stored {
		a.t.Fatalf("%s: want the session name stored: %t, got %s", a.Name, stored, body)
	}
}
