package server

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/mesh/ca"
	"lictor/internal/retry"
	"lictor/kv"
	"lictor/raftstore"
)

// leaderLoop establishes leadership and runs the leader tasks.
type leaderLoop struct {
	*Deps
	node          *raftstore.Node
	route         *router.Router
	services      *services
	members       *reconciler
	acls, entries primaryReplicator
}

// leaderTask is what only the leader does, from the moment it leads until its context ends.
type leaderTask struct {
	name string
	run  func(ctx context.Context)
}

// tasks is THE list of what only the leader does.
func (l *leaderLoop) tasks() []leaderTask {
	return []leaderTask{
		{"reconcile members", l.members.run},
		{"announce the leader", l.announce},
		{"oversee the servers", l.runAutopilot},
		{"reap tombstones", l.reapTombstones},
		{"write the places of nodes", l.services.coordinate.Batcher.Run},
		{"end sessions", l.services.session.Expiry.Run},
		{"remove expired tokens", l.services.acl.Reap},
		{"lint ACL policies", func(ctx context.Context) { l.services.acl.LintPolicies(ctx, l.Log) }},
		{"end keys", l.services.kv.Expiry.Run},
		{"make backups", l.runBackups},
		{"copy ACLs", l.acls.Run},
		{"copy configuration entries", l.entries.Run},
		{"copy keys of other datacenters", l.services.kvReplication.Run},
	}
}

// run prepares the state for its first clients, tells that this server leads, and runs the duties until the leadership
// ends.
func (l *leaderLoop) run(ctx context.Context, ready func()) {
	for l.establish(ctx) != nil {
		if retry.Sleep(ctx, establishRetry) != nil {
			return
		}
	}
	ready()
	l.route.Servers.LeaderChanged()
	l.Log.Info("this server leads the cluster")
	l.TriggerSync()
	var all sync.WaitGroup
	for _, d := range l.tasks() {
		all.Go(func() { d.run(ctx) })
	}
	all.Wait()
}

// establishRetry is the pause before something that failed is tried again.
const establishRetry = time.Second

// establish makes sure of what clients rely on as soon as there is a leader: the root certificate and the servers' own
// nodes in the catalog.
func (l *leaderLoop) establish(ctx context.Context) error {
	if l.HasCA() {
		if err := ca.Ensure(ctx, l.node, l.clusterID(), time.Now()); err != nil {
			l.Log.Error("failed to make the first root certificate", "error", err)
			return err
		}
	}
	if _, err := l.services.raft.EnsureCluster(ctx, uuid.NewString); err != nil {
		l.Log.Error("failed to give the cluster an id", "error", err)
		return err
	}
	if l.Cfg.ACL.Enabled {
		if err := l.services.acl.Initialize(ctx, l.Cfg.ACL.Tokens.InitialManagement); err != nil {
			l.Log.Error("failed to make the first policies and tokens", "error", err)
			return err
		}
	}
	if err := l.members.registerSelf(ctx); err != nil {
		l.Log.Error("failed to register this server in the catalog", "error", err)
		return err
	}
	if err := l.services.autopilot.EnsureConfig(ctx, l.autopilot()); err != nil {
		l.Log.Error("failed to store the configuration of autopilot", "error", err)
		return err
	}
	l.ensureEntries(ctx)
	return l.saveKeyrings()
}

// ensureEntries writes the configuration entries that the configuration has and the cluster lacks. One that does not agree with
// what is there is not worth a cluster without a leader.
func (l *leaderLoop) ensureEntries(ctx context.Context) {
	if l.Primary() != "" {
		return
	}
	if err := l.services.entry.Ensure(ctx, l.Current.Load().Mesh.ConfigEntries.Bootstrap); err != nil {
		l.Log.Error("failed to write a configuration entry of config_entries.bootstrap", "error", err)
	}
}

// clusterID is what the trust domain of a new cluster is made of.
func (l *leaderLoop) clusterID() string {
	if id, ok := l.Cfg.Mesh.Connect.CAConfig["cluster_id"].(string); ok && len(id) == 36 {
		return id
	}
	return uuid.NewString()
}

// tombstoneAge is how long a deletion is remembered, Consul's default. Tombstones are looked at twice in that time.
const tombstoneAge = 15 * time.Minute

// reapTombstones forgets deletions that are older than tombstoneAge.
func (l *leaderLoop) reapTombstones(ctx context.Context) {
	tick := time.NewTicker(tombstoneAge / 2)
	defer tick.Stop()
	took := l.Metrics.Sample("leader.reapTombstones")
	var old uint64 // the newest deletion at the tick before the last one
	last := l.newestTombstone()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if old > 0 {
			begun := time.Now()
			if _, err := l.node.Apply(ctx, &kv.ReapTombstones{UpTo: old}); err != nil {
				l.Log.Warn("failed to reap tombstones", "error", err)
				continue
			}
			took.Since(begun)
		}
		old, last = last, l.newestTombstone()
	}
}

// newestTombstone is the log index of the last deletion; 0 if none is remembered.
func (l *leaderLoop) newestTombstone() uint64 {
	var newest uint64
	for t := range kv.Tombstones.All(l.node.DB().Read().Unwatched()) {
		newest = max(newest, t.Index)
	}
	return newest
}

// announcePause is how often a new leader tries to tell the others of itself.
const announcePause = 10 * time.Millisecond

// announce tells all agents that this server leads: a duty of the leader. The first leader may come before its pool.
func (l *leaderLoop) announce(ctx context.Context) {
	for l.LAN.UserEvent(LeaderEvent, []byte(l.Cfg.Node.Name)) != nil {
		select {
		case <-time.After(announcePause):
		case <-ctx.Done():
			return
		}
	}
}

// LeaderEvent tells all agents who leads from now on; its payload is the name of the node.
const LeaderEvent = "leader"

// saveKeyrings keeps the gossip keys on disk: who leads a cluster knows that they are the right ones.
func (l *leaderLoop) saveKeyrings() error {
	for _, p := range []*gossip.Pool{l.LAN, l.WAN} {
		if p == nil || !p.Encrypted() {
			continue
		}
		if err := p.SaveKeyring(); err != nil {
			l.Log.Error("failed to keep the gossip keys on disk", "error", err)
			return err
		}
	}
	return nil
}
