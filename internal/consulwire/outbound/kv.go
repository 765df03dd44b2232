package outbound

import (
	"cmp"
	"context"

	wire "lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/txn"
	"lictor/kv"
)

var kvWrites = []namedTranslation{
	forMethod(kv.PutMethod, putKey),
	forMethod(kv.DeleteMethod, deleteKey),
	forMethod(session.LockMethod, lockKey),
	forMethod(session.CreateMethod, createSession),
	forMethod(session.DestroyMethod, destroySessions),
	forMethod(session.RenewMethod, renewSession),
	forMethod(txn.WriteMethod, writeTxn),
	forMethod(txn.ReadMethod, readTxn),
}

var kvReads = []namedTranslation{
	forQuery(kv.GetQuery, getKey),
	forQuery(kv.ListQuery, listEntries),
	forQuery(kv.KeysQuery, listKeys),
	forQuery(session.InfoQuery, func(ctx context.Context, c *call, q *session.Info) (session.Listing, wire.QueryMeta, error) {
		return readSessions(ctx, c, "Session.Get", wire.SessionRequest{QueryRequest: c.QueryRequest, SessionID: q.ID, Session: q.ID})
	}),
	forQuery(session.ListQuery, func(ctx context.Context, c *call, _ *session.List) (session.Listing, wire.QueryMeta, error) {
		return readSessions(ctx, c, "Session.List", c.QueryRequest)
	}),
	forQuery(session.NodeQuery, func(ctx context.Context, c *call, q *session.OnNode) (session.Listing, wire.QueryMeta, error) {
		return readSessions(ctx, c, "Session.NodeSessions", wire.CatalogNodeRequest{CatalogRequest: wire.CatalogRequest{QueryRequest: c.QueryRequest}, Node: q.Node})
	}),
}

const keyTTLFeature = "a key with a TTL"

func fromKVEntry(e *wire.KVEntry) *kv.Entry {
	if e == nil {
		return nil
	}
	entry := &kv.Entry{Key: e.Key, Flags: e.Flags, Session: e.Session, LockIndex: e.LockIndex, CreateIndex: e.CreateIndex, ModifyIndex: e.ModifyIndex}
	if len(e.Value) > 0 {
		entry.Value = e.Value
	}
	return entry
}

// applyKV reports whether a write took effect. Consul answers false to an unconditional one.
func applyKV(ctx context.Context, c *call, op string, e wire.KVEntry) (bool, error) {
	done, err := invoke[bool](ctx, c, "KVS.Apply", wire.KVApplyRequest{Request: c.Request, Op: op, DirEnt: e})
	return done || op == txn.Set || op == txn.Delete || op == txn.DeleteTree, err
}

func putKey(ctx context.Context, c *call, p *kv.Put) (bool, error) {
	if p.TTL != "" {
		return false, c.needsLictor(keyTTLFeature)
	}
	op := txn.Set
	if p.CAS {
		op = txn.CAS
	}
	return applyKV(ctx, c, op, wire.KVEntry{Key: p.Key, Value: p.Value, Flags: p.Flags, ModifyIndex: p.Index})
}

func deleteKey(ctx context.Context, c *call, d *kv.Delete) (bool, error) {
	op := txn.Delete
	switch {
	case d.CAS && d.Recurse:
		return false, c.needsLictor("a recursive delete with check-and-set")
	case d.CAS:
		op = txn.DeleteCAS
	case d.Recurse:
		op = txn.DeleteTree
	}
	return applyKV(ctx, c, op, wire.KVEntry{Key: d.Key, ModifyIndex: d.Index})
}

func lockKey(ctx context.Context, c *call, l *session.Lock) (bool, error) {
	if l.TTL != "" {
		return false, c.needsLictor(keyTTLFeature)
	}
	op := txn.Lock
	if l.Release {
		op = txn.Unlock
	}
	return applyKV(ctx, c, op, wire.KVEntry{Key: l.Key, Value: l.Value, Flags: l.Flags, Session: l.Session})
}

func getKey(ctx context.Context, c *call, q *kv.Get) ([]*kv.Entry, wire.QueryMeta, error) {
	reply, err := invoke[wire.EntriesReply](ctx, c, "KVS.Get", wire.KeyRequest{QueryRequest: c.QueryRequest, Key: q.Key})
	return wire.ConvertRows(reply.Entries, fromKVEntry), reply.QueryMeta, err
}

func listEntries(ctx context.Context, c *call, q *kv.List) (kv.Tree, wire.QueryMeta, error) {
	reply, err := invoke[wire.EntriesReply](ctx, c, "KVS.List", wire.KeyRequest{QueryRequest: c.QueryRequest, Key: q.Prefix})
	return kv.Tree{Entries: wire.ConvertRows(reply.Entries, fromKVEntry), Filtered: reply.ResultsFilteredByACLs}, reply.QueryMeta, err
}

func listKeys(ctx context.Context, c *call, q *kv.Keys) (kv.KeyList, wire.QueryMeta, error) {
	reply, err := invoke[wire.KVKeysReply](ctx, c, "KVS.ListKeys", wire.KVKeysRequest{QueryRequest: c.QueryRequest, Prefix: q.Prefix, Separator: q.Separator})
	return kv.KeyList{Keys: reply.Keys, Filtered: reply.ResultsFilteredByACLs}, reply.QueryMeta, err
}

func fromSessionRow(s wire.SessionRow) *session.Session {
	return &session.Session{ID: s.ID, Name: s.Name, Node: s.Node, NodeChecks: s.NodeChecks, NullNodeChecks: s.NodeChecks == nil,
		ServiceChecks: s.ServiceChecks, Checks: s.Checks, LockDelay: s.LockDelay, Behavior: s.Behavior, TTL: s.TTL,
		CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex}
}

func createSession(ctx context.Context, c *call, create *session.Create) (string, error) {
	create.Session.Behavior = cmp.Or(create.Session.Behavior, "release")
	return invoke[string](ctx, c, "Session.Apply", wire.SessionApplyRequest{Request: c.Request, Op: "create", Session: wire.ToSessionRow(&create.Session)})
}

func destroySessions(ctx context.Context, c *call, d *session.Destroy) (bool, error) {
	for _, id := range d.IDs {
		if err := c.send(ctx, "Session.Apply", wire.SessionApplyRequest{Request: c.Request, Op: "destroy", Session: wire.SessionRow{ID: id}}); err != nil {
			return false, err
		}
	}
	return true, nil
}

func renewSession(ctx context.Context, c *call, r *session.Renew) (*session.Session, error) {
	found, _, err := readSessions(ctx, c, "Session.Renew", wire.SessionRequest{QueryRequest: c.QueryRequest, SessionID: r.ID, Session: r.ID})
	switch {
	case err != nil:
		return nil, err
	case len(found.Rows) == 0:
		return nil, rpc.Errorf(rpc.NotFound, "Session id '%s' not found", r.ID)
	}
	return found.Rows[0], nil
}

func readSessions(ctx context.Context, c *call, method string, args any) (session.Listing, wire.QueryMeta, error) {
	reply, err := invoke[wire.SessionsReply](ctx, c, method, args)
	return listingOf(reply.Sessions, fromSessionRow, reply.QueryMeta), reply.QueryMeta, err
}
