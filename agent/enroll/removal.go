package enroll

import (
	"slices"

	"lictor/gossip"
	"lictor/internal/enrollment"
)

// exclude keeps removed hosts out of the gossip pool. If this agent is among them, it asks the leader, because the list may be outdated.
func (r *Renewer) exclude(evicted []uint64) {
	r.cluster.LAN.Exclude(evicted)
	if self, _ := r.cluster.LAN.Local(); slices.Contains(evicted, gossip.Fingerprint(self.Name, self.Meta.ID)) {
		r.Renew()
	}
}

// reportNodeID renews once at the finalization, if this server has taken the name of a removed one. It needs r.mu.
func (r *Renewer) reportNodeID() {
	needed := r.cluster.State != nil && enrollment.NeedsNodeID(r.cluster.State(), r.host.cfg.Settings().Node.Name)
	if needed && !r.needsID {
		r.Renew()
	}
	r.needsID = needed
}

// followRemoval withdraws a removed agent from the cluster, until the leader accepts one of its requests again.
func (r *Renewer) followRemoval(resp *enrollment.Response, err error) {
	lan := r.cluster.LAN
	if enrollment.IsEviction(err) && lan.Suspend(true) {
		r.cfg.Log.Error("this host was removed from the cluster, and stops gossip and RPCs; stop the agent, or join again", "error", err)
	}
	if err != nil || resp == nil {
		return
	}
	if lan.Suspend(false) {
		r.readmitted.Store(true)
	}
	if !r.cluster.Connected() { // the only servers may be removed hosts that have joined again
		for _, s := range resp.Servers {
			lan.Readmit(s.Gossip)
		}
	}
}
