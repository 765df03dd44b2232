package local

import (
	"cmp"
	"context"
	"time"

	"lictor/catalog"
)

// UpdateCheck sets the status and output of a TTL check and restarts its TTL.
func (s *State) UpdateCheck(ctx context.Context, id, status, output string) error {
	defer s.waitForSync(ctx)
	s.registerMu.Lock()
	defer s.registerMu.Unlock()
	d := s.definition(id)
	if d == nil {
		return UnknownCheck(id)
	}
	output = catalog.TruncateOutput(output, cmp.Or(d.OutputMaxSize, s.MaxOutput)) // unlike other checks, it may raise the limit
	if err := s.Runner.SetTTL(id, status, output); err != nil {
		return err
	}
	expires := time.Now().Add(time.Duration(d.TTL))
	file := stateFile{CheckID: id, Status: status, Output: output, Expires: expires.Round(time.Second).Unix()}
	return s.disk.write(s.disk.statePath(id), &file, false)
}

// persistInitialTTL saves the TTL that a registration through the API has started, as if it were a heartbeat. The caller holds
// registerMu, not mu.
func (s *State) persistInitialTTL(c *check) {
	row := s.CheckRow(c.def.ID)
	if c.source != API || row.Type != catalog.TypeTTL || row.Status == catalog.Critical {
		return
	}
	file := stateFile{CheckID: row.CheckID, Status: row.Status, Output: row.Output, Expires: c.registered.Add(time.Duration(c.def.TTL)).Unix()}
	if err := s.disk.write(s.disk.statePath(row.CheckID), &file, false); err != nil {
		s.Log.Warn("failed to save the status of a TTL check; a restart may reset it", "check", row.CheckID, "error", err)
	}
}

// definition returns a check's definition, or nil if it is not registered.
func (s *State) definition(id string) *catalog.CheckDefinition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.table.check(id); c != nil {
		return c.def
	}
	return nil
}
