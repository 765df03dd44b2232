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

// definition returns a check's definition, or nil if it is not registered.
func (s *State) definition(id string) *catalog.CheckDefinition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.table.check(id); c != nil {
		return c.def
	}
	return nil
}
