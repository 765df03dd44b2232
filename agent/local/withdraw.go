package local

import (
	"lictor/catalog"
	"lictor/internal/rpc"
)

// withdrawInstance removes the instance of a failed check from the catalog, which node:write allows. It is the last resort for a
// deleted token, with servers that lack catalog.SetCheckStatusMethod, while the catalog may still show the check as healthy.
func (t *table) withdrawInstance(r *refusal, tokens Tokens) []attempt {
	c := t.unreportedServiceCheck(r)
	if c == nil || isPolicyDenial(r.cause) || rpc.CodeOf(r.statusErr) != rpc.NotImplemented || c.seenCritical || !t.isLocalFailure(c) {
		return nil
	}
	removal := &catalog.Deregister{Node: t.node.Node, Datacenter: t.node.Datacenter, ServiceID: c.row.ServiceID}
	return []attempt{{&write{byAgent: true, deregister: removal}, tokens.forAgent()}}
}

// recordWithdrawal notes the response to withdrawInstance. The instance stays registered here, and is retried like any denied
// registration.
func (s *syncer) recordWithdrawal(serviceID, checkID string, err error) {
	if err != nil {
		s.Log.Warn("failed to remove a failed instance whose ACL token no longer exists; retrying", "service", serviceID, "check", checkID, "error", err)
		return
	}
	s.Log.Warn("removed a failed instance from the catalog, because its ACL token no longer exists; register it again with a valid token",
		"service", serviceID, "check", checkID)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.service(serviceID); e != nil {
		e.withdrawn = true
		s.table.markDirty(key{serviceKind, serviceID}, &e.entry)
		for _, c := range e.checks {
			s.markCheckDirty(c)
		}
	}
}
