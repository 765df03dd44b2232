package local

import (
	"context"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// reportFailures takes the failed instances of a write out of discovery, after the servers have responded that its token does not
// exist. Other denials do not count, because acl.down_policy causes them in an outage. It returns only transient errors.
func (s *syncer) reportFailures(ctx context.Context, w *write, deleted string) error {
	for _, e := range w.entries {
		if err := s.reportFailure(ctx, e.key, deleted); isTransient(err) {
			return err
		}
	}
	return nil
}

// reportFailure writes a failed check with another token. If all are denied, it withdraws the instance.
func (s *syncer) reportFailure(ctx context.Context, k key, deleted string) error {
	tokens := s.Tokens()
	s.mu.Lock()
	c := s.unreportedFailure(k)
	if c == nil {
		s.mu.Unlock()
		return nil
	}
	w, others := s.table.checkWrites([]*check{c}, tokens)[0], s.table.otherTokens(c, tokens, deleted)
	s.mu.Unlock()
	for _, token := range others {
		switch err := s.send(ctx, w, token); {
		case err == nil:
			s.Log.Warn("synced a failed check with another ACL token, because its own no longer exists; register it again with a valid token", "check", k.id)
			return s.record(ctx, w, token, nil)
		case rpc.CodeOf(err) != rpc.PermissionDenied:
			return err
		}
	}
	return s.withdraw(ctx, k)
}

// withdraw removes the instance of a failed check from the catalog, which node:write allows. It stays registered here, and is retried
// like any denied registration.
func (s *syncer) withdraw(ctx context.Context, k key) error {
	s.mu.Lock()
	c := s.unreportedFailure(k)
	if c == nil { // it has recovered or was registered again
		s.mu.Unlock()
		return nil
	}
	id := c.row.ServiceID
	s.mu.Unlock()
	w := &write{byAgent: true, deregister: &catalog.Deregister{Node: s.Node.Node, Datacenter: s.Node.Datacenter, ServiceID: id}}
	if err := s.send(ctx, w, s.agentToken()); err != nil {
		s.Log.Warn("failed to remove a failed instance whose ACL token no longer exists; retrying", "service", id, "check", k.id, "error", err)
		return err
	}
	s.Log.Warn("removed a failed instance from the catalog, because its ACL token no longer exists; register it again with a valid token",
		"service", id, "check", k.id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.service(id); e != nil {
		e.withdrawn = true
		s.table.markDirty(key{serviceKind, id}, &e.entry)
		for _, c := range e.checks {
			s.markCheckDirty(c)
		}
	}
	return nil
}

// unreportedFailure returns the service check k if it has failed and was rejected, and the catalog may still show it as healthy.
// The caller holds mu.
func (s *syncer) unreportedFailure(k key) *check {
	c := s.table.check(k.id)
	if k.kind != checkKind || c == nil || !c.failed || !c.rejected || c.seenCritical {
		return nil
	}
	e := s.table.service(c.row.ServiceID)
	if e == nil || e.withdrawn || (c.row.Type == catalog.TypeAlias && !s.aliasesFailedService(c)) {
		return nil
	}
	return c
}

// aliasesFailedService reports whether an alias check, such as a sidecar's, mirrors a local service whose own check has failed.
// An alias is also critical for a node check, an initial status or a failed lookup. The caller holds mu.
func (s *syncer) aliasesFailedService(alias *check) bool {
	if target := s.table.service(alias.def.AliasService); target != nil && s.isLocalNode(alias.def.AliasNode) {
		for _, c := range target.checks {
			if c.failed && c.row.Type != catalog.TypeAlias {
				return true
			}
		}
	}
	return false
}
