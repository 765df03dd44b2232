package history

import "lictor/internal/rpc"

// Subject returns the key; see rpc.Subject.
func (q Get) Subject() rpc.Subject { return rpc.KeySubject(q.Key) }

// Subject returns the key; see rpc.Subject.
func (r *Rollback) Subject() rpc.Subject { return rpc.KeySubject(r.Key) }

// Subject returns the prefix; see rpc.Subject.
func (r *PlanRequest) Subject() rpc.Subject { return rpc.KeySubject(r.Prefix) }
