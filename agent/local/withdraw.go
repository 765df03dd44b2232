package local

import (
	"context"

	"lictor/catalog"
)

// withdraw removes the instance of a failed check from the catalog, which node:write allows. It is the last resort with servers that
// lack catalog.SetCheckStatusMethod. The instance stays registered here, and is retried like any denied registration.
func (s *syncer) withdraw(ctx context.Context, k key) error {
	s.mu.Lock()
	c := s.unreportedFailure(k)
	if c == nil { // it is healthy or was registered again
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
	c := s.unreportedResult(k)
	if c == nil || c.seenCritical || !s.isServiceFailure(c) {
		return nil
	}
	return c
}

// isServiceFailure reports whether c shows that a local service itself has failed. Nothing else may take an instance out of discovery,
// because its recovery may never be synced. The caller holds mu.
func (s *syncer) isServiceFailure(c *check) bool {
	return c.failed && (c.row.Type != catalog.TypeAlias || s.aliasesFailedService(c))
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
