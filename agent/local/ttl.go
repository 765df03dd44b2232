package local

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lictor/catalog"
)

// A ttlUpdater applies and saves heartbeats.
type ttlUpdater struct {
	*inventory
	persister *persister
	progress  *syncProgress
}

// Followers returns the IDs of the TTL checks that had this ID before they were renamed. A heartbeat to the ID is also theirs.
func (s *inventory) Followers(id string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.table.followers[id])
}

// remainingTTL returns the time left on the TTL that a check continues, or 0 if it starts its own.
func (c *check) remainingTTL() time.Duration {
	if c.expires.IsZero() {
		return 0
	}
	return max(time.Until(c.expires), time.Nanosecond)
}

// AwaitHeartbeat waits until the check with this ID and its Followers are synced, for at most syncWaitTimeout in all.
func (s *ttlUpdater) AwaitHeartbeat(ctx context.Context, id string) {
	keys := []key{{checkKind, id}}
	for _, follower := range s.Followers(id) {
		keys = append(keys, key{checkKind, follower})
	}
	s.progress.waitForSync(ctx, keys)
}

// RecordHeartbeat sets the status and output of a TTL check and restarts its TTL. The caller repeats it for the check's Followers, and
// then calls AwaitHeartbeat.
func (s *ttlUpdater) RecordHeartbeat(id, status, output string) error {
	path := s.persister.disk.statePath(id)
	defer s.persister.locks.ttlFiles.lock(path)()
	file, err := s.setTTL(id, status, output)
	if err != nil {
		return err
	}
	return s.persister.saveTTL(file)
}

// setTTL passes a heartbeat to the runner and returns the state to persist. It repeats the heartbeat if the check was replaced
// meanwhile, because the result of a replaced check is discarded.
func (s *ttlUpdater) setTTL(id, status, output string) (*stateFile, error) {
	for {
		d := s.definition(id)
		if d == nil {
			return nil, UnknownCheck(id)
		}
		truncated := catalog.TruncateOutput(output, cmp.Or(d.OutputMaxSize, s.MaxOutput)) // unlike other checks, it may raise the limit
		err := s.Runner.SetTTL(id, status, truncated)
		if s.definition(id) != d {
			continue
		}
		if err != nil {
			return nil, err
		}
		expires := time.Now().Add(time.Duration(d.TTL))
		return &stateFile{CheckID: id, Status: status, Output: truncated, Expires: expires.Round(time.Second).Unix(), ttl: time.Duration(d.TTL)}, nil
	}
}

// persistInitialTTL saves the TTL that a registration through the API has started, as if it were a heartbeat. The caller holds
// the ID lock, not mu.
func (p *persister) persistInitialTTL(c *check) {
	path := p.disk.statePath(c.def.ID)
	defer p.locks.ttlFiles.lock(path)()
	row := p.CheckRow(c.def.ID)
	p.mu.Lock()
	expires := c.expires
	p.mu.Unlock()
	if row == nil || c.source != API || row.Type != catalog.TypeTTL || row.Status == catalog.Critical {
		return
	}
	file := stateFile{CheckID: row.CheckID, Status: row.Status, Output: row.Output, Expires: expires.Unix(), ttl: time.Duration(c.def.TTL)}
	if err := p.saveTTL(&file); err != nil {
		p.Log.Warn("failed to save the status of a TTL check; a restart may reset it", "check", row.CheckID, "error", err)
	}
}
