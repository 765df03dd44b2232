package local

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/health"
	"lictor/internal/foundation/retry"
)

// A resumption is the state of a check between the agent's start and the check's first result. It is zero otherwise.
type resumption struct {
	health.Resume
	pending     bool
	asOf        time.Duration // see savedCheck.AsOf
	exposedPort int           // before the restart
}

// A startup holds the checkpoint while the State loads. No check runs during that time, so no alias check sees a partial state.
type startup struct {
	saved     checkpoint
	now       HostTime
	remaining map[string]time.Duration // of restored TTLs, by check ID

	replaced  map[string]bool  // IDs of the persisted services that the configuration defines
	displaced map[string]bool  // new IDs of the persisted checks that this start has displaced
	checks    []*checkFile     // the persisted checks
	marked    []*catalog.Check // see markedMaintenance
}

// isRecent reports whether state that was current at an uptime of the checkpoint's boot may be retained.
func (u *startup) isRecent(asOf time.Duration) bool {
	return u.now.sameBoot(u.saved.Time) && u.now.Uptime-asOf < maxStatusAge
}

// sidecarPort returns the port that a sidecar had just before the restart, or 0. u may be nil.
func (u *startup) sidecarPort(id string) int {
	if u == nil || !u.isRecent(u.saved.Time.Uptime) {
		return 0
	}
	return u.saved.SidecarPorts[id]
}

// resume applies the checkpoint to a check whose row is not shared yet.
func (u *startup) resume(c *check) {
	saved := u.saved.Checks[c.row.CheckID]
	asOf := cmp.Or(saved.AsOf, u.saved.Time.Uptime)
	retain := u.isRecent(asOf) && bytes.Equal(saved.Definition, c.hash)
	if retain {
		c.resumed.exposedPort = saved.ExposedPort
	}
	if saved.Status == "" || !catalog.ValidStatus(saved.Status) {
		return
	}
	failed := saved.Status == catalog.Critical
	if c.row.Type == catalog.TypeTTL {
		if retain && failed { // the definition's initial status must not revive it
			c.row.Status = catalog.Critical
		}
		return
	}
	c.resumed.WasHealthy = saved.WasHealthy || saved.Status == catalog.Passing
	if retain || failed {
		c.row.Status = saved.Status
	}
	if retain {
		c.resumed.Retained, c.resumed.asOf = true, asOf
	}
}

// firstRunWindow returns the time over which the first runs of the checks are spread.
func firstRunWindow(checks int) time.Duration {
	return min(max(5*time.Second, time.Duration(checks)*2*time.Millisecond), 20*time.Second)
}

// resumeChecks applies the checkpoint to all checks.
func (l loader) resumeChecks() {
	if l.DataDir == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.table.checks {
		if c.row.Type != maintenanceType && !c.cannotRun {
			c.resumed.pending, c.resumed.Within = true, firstRunWindow(len(l.table.checks))
			l.startup.resume(c)
		}
	}
}

// finishStartup starts the loaded checks.
func (l loader) finishStartup() error {
	remaining := l.startup.remaining
	l.startup = nil
	ids := sortedKeys(l.Checks())
	l.mu.Lock()
	l.supervisor.reroute()
	for _, id := range ids {
		l.deriveAliasStatus(l.table.check(id))
	}
	l.mu.Unlock()
	for _, id := range ids {
		l.mu.Lock()
		c := l.table.check(id)
		err := l.supervisor.runCheck(c, remaining[id])
		if err != nil && c.source == API {
			l.markCannotRun(c, err)
			l.table.checkChanged(c)
			err = nil
		}
		l.mu.Unlock()
		if err != nil {
			return fmt.Errorf("check %q: %w", id, err)
		}
	}
	return nil
}

// deriveAliasStatus gives a local alias without a retained status that of its target. The first sync can precede the alias's first
// result, and would take a healthy instance out of discovery. It changes the row in place and wakes no other alias,
// so no check may run yet. The caller holds mu.
func (l loader) deriveAliasStatus(c *check) {
	if !l.table.isLocalAlias(c) || c.resumed.Retained || c.cannotRun {
		return
	}
	q := health.AliasQuery{Service: c.def.AliasService, Check: c.row.CheckID}
	c.row.Status = q.Status(aliasSource{l.inventory}.localHealth(q))
}

// resumeFromCatalog completes the restored state before the first sync, which would otherwise remove check output, proxy defaults
// and built-in proxy marks from the catalog for a moment.
func (s *syncer) resumeFromCatalog(ctx context.Context, remote *Remote) {
	centralWatcher{s.inventory, s.supervisor}.resolveMissing(ctx, remote.Services)
	for _, row := range remote.Services {
		if row.Meta[catalog.BuiltinProxyMeta] == catalog.BuiltinSidecar {
			proxyTracker{s.inventory}.TrackBuiltinProxy(row.ID)() // starts the grace period
		}
	}
	s.adoptResults(remote.Checks)
	s.loader.restoreDamagedFromCatalog(ctx, remote.Checks)
}

// adoptResults copies the catalog's output to checks that have had no result yet. It also copies a status that is worse than a
// retained one, because a crash or a failing disk can leave the checkpoint behind the catalog.
func (s *syncer) adoptResults(remote []*catalog.Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range remote {
		c := s.table.check(row.CheckID)
		switch {
		case c == nil || c.cannotRun || c.row.Type != row.Type || c.row.ServiceID != row.ServiceID:
		case s.isBehind(c, row):
			c.generation++
			c.resumed.WasHealthy = false
			s.adoptResult(c, row)
			if err := s.supervisor.runCheck(c, 0); err != nil { // the runner must continue from the adopted status
				s.Log.Error("failed to restart check", "check", c.def.ID, "error", err)
			}
		case c.resumed.pending && row.Status == c.row.Status:
			s.adoptResult(c, row)
		}
	}
}

// isBehind reports whether the catalog may know of a failure that a check does not. A local alias always has a result, but that
// derives from restored checks, so it must be computed again before it is synced. The caller holds mu.
func (s *syncer) isBehind(c *check, remote *catalog.Check) bool {
	if s.table.isLocalAlias(c) {
		return remote.Status != catalog.Passing && severity(remote.Status) >= severity(c.row.Status)
	}
	return c.resumed.Retained && severity(remote.Status) > severity(c.row.Status)
}

// adoptResult copies a status and output from the catalog. The caller holds mu.
func (s *syncer) adoptResult(c *check, remote *catalog.Check) {
	row := *c.row
	row.Status, row.Output = remote.Status, checkrule.StoredOutput(remote.Output, s.settings.DiscardCheckOutput)
	c.row, c.hadOutput = &row, row.Output != ""
	s.table.checkChanged(c)
	retry.Wake(s.checkpointDue)
}

func severity(status string) int {
	return slices.Index([]string{catalog.Passing, catalog.Warning, catalog.Critical}, status)
}
