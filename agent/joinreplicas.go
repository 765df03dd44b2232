package agent

import (
	"context"
	"slices"
	"time"

	"lictor/agent/join"
	"lictor/gossip"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
	"lictor/kv"
)

const sourcesInterval = 5 * time.Second

// advertiseSources updates the WAN tag that other servers' join.WANGoal checks, until the agent leaves or stops. It omits a source that is
// not alive and has no replicas here, so that a new federation forms in any order.
func (a *Agent) advertiseSources() {
	gp := a.pools
	for retry.Sleep(a.ctx, sourcesInterval) == nil && !gp.leaving.Load() {
		sources := gossip.SourcesOf(slices.DeleteFunc(join.ReplicationSources(a.current.Load()), func(dc string) bool {
			return join.ClusterIdentities(gp.wan.Servers())[dc] == nil && !a.mayHaveReplicas(dc)
		}))
		if sources != gp.tagsOf(true).Sources {
			gp.sources.Store(&sources)
			gp.advertiseTags(gp.wan)
		}
	}
}

// mayHaveReplicas reports whether this datacenter has data of a kind that it replicates from source, or this server is not caught up.
func (a *Agent) mayHaveReplicas(source string) bool {
	ctx, cancel := context.WithTimeout(a.ctx, readyTimeout)
	defer cancel()
	if a.server.Raft.Ready(ctx, false) != nil {
		return true
	}
	cfg, db := a.current.Load(), a.server.Raft.DB()
	for _, rule := range cfg.Replicate.KV {
		if rule.Datacenter == source {
			for range kv.Entries.All(db.ReadUnwatched()) {
				return true
			}
		}
	}
	return source == cfg.Primary() && (!configentry.Entries.Empty(db) || hasACLData(db))
}

// hasACLData reports whether there is a role, policy or token besides the built-in ones.
func hasACLData(db *state.DB) bool {
	tx := db.ReadUnwatched()
	for p := range aclstore.Policies.All(tx) {
		if !aclstore.IsBuiltinPolicy(p.ID) {
			return true
		}
	}
	for t := range aclstore.Tokens.All(tx) {
		if t.AccessorID != aclstore.AnonymousID {
			return true
		}
	}
	return !aclstore.Roles.Empty(db)
}
