package agent

import (
	"time"

	"lictor/internal/foundation/retry"
)

// settleTime is how long after an agent has found its cluster a warning still belongs to its start.
const settleTime = 10 * time.Second

// endStartupWarnings tells the log when the start is over. Elections and early joins cause warnings in a healthy cluster too.
func (a *Agent) endStartupWarnings() {
	for !a.hasFoundCluster() {
		if retry.Sleep(a.ctx, a.tick.Next(time.Second)) != nil {
			return
		}
	}
	if retry.Sleep(a.ctx, settleTime) == nil {
		a.logs.EndStartup()
	}
}

// hasFoundCluster reports whether a server knows a leader, or a client agent a server that has had one. It sends no request.
func (a *Agent) hasFoundCluster() bool {
	if a.server == nil {
		return a.pools.lan.ClusterID() != "" || a.route.Servers.RunsConsul()
	}
	leader, _ := a.server.Raft.Leader()
	return leader != ""
}
