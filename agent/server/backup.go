package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"lictor/agent/config"
	"lictor/catalog"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/snapshot/backup"
	"lictor/raftstore"
)

const (
	backupPoll     = time.Second // how often the schedule is checked
	backupRetry    = 10 * time.Second
	backupRetryMax = 10 * time.Minute
	backupDuty     = "backup" // in catalog.LeaderTaskMeta
)

// backupScheduler takes scheduled snapshots on the leader and reports their status as a health check. It is not safe for
// concurrent use.
type backupScheduler struct {
	nodeName string
	current  func() *config.Config
	log      *slog.Logger
	problems *problem.Tracker
	metrics  *telemetry.Registry
	node     *raftstore.Node
	raft     *raftstore.Service
	members  *reconciler
	attempts *abandon.Runner // see leaderLoop.backupAttempts
	// mostToRetain returns the highest snapshot_agent.snapshot.retain of any server.
	mostToRetain func(context.Context) int

	conf        config.Backup
	since       time.Time          // start of leadership or last configuration change
	saved       *backup.Last       // the last snapshot of this leader; see lastBackup
	job         *backup.Job        // of the last attempt, if that succeeded; nil while an attempt uses it
	forced      bool               // back up now, regardless of the schedule
	needsLookup bool               // the last snapshot has not been looked up at the destination
	cleanedUp   bool               // the service has been removed from other nodes
	running     chan backupResult  // nil unless an attempt is in flight
	cancel      context.CancelFunc // cancels that attempt
	retry       time.Time          // earliest next attempt
	backoff     retry.Backoff
}

// runBackups is the leader task for scheduled snapshots.
func (l *leaderLoop) runBackups(ctx context.Context) {
	k := &backupScheduler{nodeName: l.settings.Node.Name, current: l.current, log: l.log, problems: l.problems, metrics: l.metrics, attempts: &l.backupAttempts,
		node: l.node, raft: l.services.raft, members: l.members, mostToRetain: l.mostBackupsToRetain, since: time.Now()}
	defer func() {
		k.cancelAttempt()
		k.closeJob()
		k.problems.Forget(problem.BackupFailed)
	}()
	tick := time.NewTicker(backupPoll)
	defer tick.Stop()
	for {
		k.poll(ctx)
		select {
		case r := <-k.running:
			k.finish(ctx, r)
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// poll applies configuration changes, starts a due backup and updates the health check.
func (k *backupScheduler) poll(ctx context.Context) {
	now := time.Now()
	conf := k.current().Backup
	if k.running != nil && conf.Destination() != k.conf.Destination() {
		k.cancelAttempt()
	}
	if k.running == nil && !reflect.DeepEqual(conf, k.conf) {
		k.configure(ctx, conf, now)
	}
	if k.conf.Enabled() && k.running == nil && !now.Before(k.due(now)) {
		k.begin(ctx, now)
	}
	k.updateCatalog(ctx, now)
}

// configure applies new settings. A backup is due immediately if the destination changed or lacks the last snapshot.
func (k *backupScheduler) configure(ctx context.Context, conf config.Backup, now time.Time) {
	k.closeJob()
	k.problems.Forget(problem.BackupFailed)
	k.forced = k.conf.Enabled() && (k.conf.Local != conf.Local || k.conf.S3 != conf.S3)
	old := k.conf.Snapshot.Service
	k.conf, k.since, k.retry, k.cleanedUp, k.needsLookup = conf, now, time.Time{}, false, true
	k.backoff = retry.Backoff{Min: backupRetry, Max: min(backupRetryMax, max(conf.Snapshot.Interval, backupPoll))}
	if old != "" && old != conf.Snapshot.Service {
		k.deregister(ctx, old)
	}
}

func (k *backupScheduler) due(now time.Time) time.Time {
	due := now
	if !k.forced && !k.needsLookup {
		due = k.next(now)
	}
	if due.Before(k.retry) {
		return k.retry
	}
	return due
}

// next returns the time of the next scheduled snapshot.
func (k *backupScheduler) next(now time.Time) time.Time {
	tx := k.node.DB().ReadUnwatched()
	last := k.lastBackup()
	if last.Name == "" {
		return now
	}
	if c := enrollment.ClusterOf(tx); c != nil && last.Index < c.AuthorityIndex { // a rebuild needs the current agent CA
		return now
	}
	return backup.Due(&last, k.conf.Snapshot.Interval, now)
}

// lastBackup returns the replicated status, with this leader's snapshot if backup.Note has ignored it because of its time.
func (k *backupScheduler) lastBackup() backup.Last {
	status := backup.Status(k.node.DB().ReadUnwatched())
	if k.saved == nil || k.saved.Time >= status.Time {
		return status
	}
	last := *k.saved
	last.Failures, last.Error = status.Failures, status.Error
	return last
}

// upToDate reports whether no backup is needed, provided that the last snapshot still exists.
func (k *backupScheduler) upToDate(last *backup.Last, now time.Time) bool {
	return !k.forced && last.Failures == 0 && k.next(now).After(now) && k.atDestination(last)
}

// atDestination reports whether last was written to the configured destination.
func (k *backupScheduler) atDestination(last *backup.Last) bool {
	static := k.conf.S3.Static
	return last.Name != "" && last.Destination() == k.conf.Destination() && (static == "" || last.Name == static)
}

// finish records an attempt's result and schedules a retry on failure.
func (k *backupScheduler) finish(ctx context.Context, r backupResult) {
	if ctx.Err() != nil {
		k.finishCanceled(r)
		return
	}
	k.running, k.job = nil, r.job
	k.needsLookup = false
	k.forced = r.last == nil && r.err != nil
	if err := k.record(ctx, r); err != nil {
		k.forced = true
		r.err = errors.Join(r.err, fmt.Errorf("record backup result: %w", err))
	} else if r.last != nil {
		k.saved = r.last
		k.logSaved(r.last)
	}
	k.problems.Report(problem.BackupFailed, "", r.err)
	if r.err == nil {
		k.backoff.Reset()
		return
	}
	k.closeJob() // reread credentials and CA files on the next attempt
	k.metrics.Counter(backupFailures).Inc()
	k.retry = time.Now().Add(k.backoff.Next())
}

func (k *backupScheduler) logSaved(last *backup.Last) {
	attributes := []any{"name", last.Name, "destination", last.Destination(), "index", last.Index, "bytes", last.Size}
	if last.Verified() {
		k.log.Info("backup saved and verified", attributes...)
		return
	}
	k.log.Warn("backup saved, but unverified: allow this server to read from the destination", attributes...)
}

// record stores the result in Raft for later leaders.
func (k *backupScheduler) record(ctx context.Context, r backupResult) error {
	n := &backup.Note{}
	if r.last != nil {
		n.Last = *r.last
	}
	if r.err != nil {
		n.Error = r.err.Error()
	}
	if r.last == nil && r.err == nil {
		return nil
	}
	_, err := k.node.Apply(ctx, n)
	return err
}

// checkStatus returns the health check's status and output, which stay stable between events.
func (k *backupScheduler) checkStatus(now time.Time) (status, output string) {
	last := k.lastBackup()
	since, limit := k.since, k.conf.Snapshot.MaxAge
	if limit == 0 {
		limit = 3 * k.conf.Snapshot.Interval
	}
	output = fmt.Sprintf("No snapshot has been saved yet; this server has run backups since %s.", since.UTC().Format(time.RFC3339))
	if last.Name != "" {
		since = last.When()
		output = describeBackup(&last)
	}
	late := now.Sub(since) > limit
	if late {
		output += fmt.Sprintf(" It is older than %s.", limit)
	}
	future := since.After(now)
	if future {
		output += " That time is in the future, so its age is unknown: check the servers' clocks."
	}
	atDestination := k.atDestination(&last)
	if last.Name != "" && !atDestination {
		output += fmt.Sprintf(" No snapshot exists yet in %s, the current destination.", k.conf.Destination())
	}
	if last.Failures > 0 {
		output += fmt.Sprintf(" Consecutive failures: %d, last error: %s", last.Failures, last.Error)
	}
	switch {
	case late || since.Sub(now) > limit || last.Failures >= k.conf.Snapshot.MaxFailures:
		return catalog.Critical, output
	case future || last.Failures > 0 || !atDestination:
		return catalog.Warning, output
	}
	return catalog.Passing, output
}

func describeBackup(last *backup.Last) string {
	snapshot := fmt.Sprintf("%s from %s: index %d, %d bytes, in %s", last.Name, last.When().UTC().Format(time.RFC3339), last.Index, last.Size, last.Destination())
	if last.Verified() {
		return "The last good snapshot is " + snapshot + "."
	}
	return "The last snapshot is " + snapshot + ". It is unverified, because the destination denies reading it back."
}

// updateCatalog registers the backup service and updates its health check.
func (k *backupScheduler) updateCatalog(ctx context.Context, now time.Time) {
	name := k.conf.Snapshot.Service
	if !k.cleanedUp && name != "" {
		k.cleanedUp = k.deregister(ctx, name)
	}
	if !k.conf.Enabled() || name == "" {
		return
	}
	node, tx := k.nodeName, k.node.DB().ReadUnwatched()
	existing := catalog.FindInstance(tx, node, name)
	if existing != nil && existing.Meta[catalog.LeaderTaskMeta] != backupDuty {
		return // a user's service has this name
	}
	id := "service:" + name
	status, output := k.checkStatus(now)
	if c := catalog.FindCheck(tx, node, id); existing != nil && c != nil && c.Status == status && c.Output == output {
		return
	}
	r := k.members.selfRegistration()
	r.SkipNodeUpdate = true
	r.Service = &catalog.Instance{ID: name, Service: name, Tags: []string{}, Weights: &catalog.Weights{Passing: 1, Warning: 1},
		Meta: map[string]string{catalog.LeaderTaskMeta: backupDuty}}
	r.Checks = []*catalog.Check{{Node: node, CheckID: id, Name: "Automatic backups", Status: status, Output: output, ServiceID: name, ServiceName: name}}
	if err := k.members.write(ctx, r); err != nil && ctx.Err() == nil {
		k.log.Warn("failed to update the backup health check", "error", err)
	}
}

// deregister removes the service from every node that does not run backups, and reports whether it succeeded.
func (k *backupScheduler) deregister(ctx context.Context, service string) bool {
	done := true
	tx := k.node.DB().ReadUnwatched()
	for n := range catalog.AllNodes(tx) {
		i := catalog.FindInstance(tx, n.Node, service)
		stays := n.Node == k.nodeName && k.conf.Enabled() && k.conf.Snapshot.Service == service
		if i == nil || stays || i.Meta[catalog.LeaderTaskMeta] != backupDuty {
			continue
		}
		_, err := k.node.Apply(ctx, &catalog.Deregister{Node: n.Node, ServiceID: i.ID})
		done = done && err == nil
	}
	return done
}

// backupFailures is the metric that counts this server's failed backups.
const backupFailures = "snapshot_agent.failures"

// startBackupMetrics reports backup metrics on every server, from replicated state.
func (s *Server) startBackupMetrics(r *telemetry.Registry) {
	r.Counter(backupFailures) // starts at zero, so that alerts see its first increase
	r.Collect(func(emit telemetry.Emit) {
		if !s.Current().Backup.Enabled() {
			return
		}
		last := backup.Newest(s.Raft.DB().ReadUnwatched())
		if last == nil {
			return
		}
		emit("snapshot_agent.age", time.Since(last.When()).Abs().Seconds()) // a time in the future must not look recent
		emit("snapshot_agent.index", float64(last.Index))
		emit("snapshot_agent.size", float64(last.Size))
	})
}
