package consulwire

import (
	"context"

	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/txn"
	"lictor/kv"
)

var kvMethods = map[string]Method{
	"KVS.Apply":    writeMethod(kvApply),
	"KVS.Get":      readMethod(kvGet),
	"KVS.List":     readMethod(kvList),
	"KVS.ListKeys": readMethod(kvListKeys),
}

// kvEntry is kv.Entry without the TTL, which Consul does not have.
type kvEntry struct {
	Key         string
	Value       []byte
	Flags       uint64
	Session     string
	LockIndex   uint64
	CreateIndex uint64
	ModifyIndex uint64
}

func toKVEntry(e *kv.Entry) *kvEntry {
	if e == nil {
		return nil
	}
	return &kvEntry{e.Key, e.Value, e.Flags, e.Session, e.LockIndex, e.CreateIndex, e.ModifyIndex}
}

func (e *kvEntry) checkSize(limit int64) error {
	if limit > 0 && int64(len(e.Value)) > limit {
		return rpc.Errorf(rpc.Invalid, "Value for key %q is too large (%d > %d bytes): raise limits.kv_max_value_size on the servers", e.Key, len(e.Value), limit)
	}
	return nil
}

type kvApplyRequest struct {
	request
	Op     string
	DirEnt kvEntry
}

// kvApply reports whether a conditional write took effect. Like Consul, it returns false for unconditional writes.
func kvApply(ctx context.Context, a *Adapter, args *kvApplyRequest) (bool, error) {
	e := &args.DirEnt
	if err := e.checkSize(a.MaxValueSize); err != nil {
		return false, err
	}
	cas := args.Op == txn.CAS || args.Op == txn.DeleteCAS
	switch args.Op {
	case txn.Set, txn.CAS:
		done, err := kv.PutMethod.Call(ctx, a.Caller, args.header(), &kv.Put{Key: e.Key, Flags: e.Flags, Value: e.Value, CAS: cas, Index: e.ModifyIndex})
		return done && cas, err
	case txn.Delete, txn.DeleteCAS, txn.DeleteTree:
		done, err := kv.DeleteMethod.Call(ctx, a.Caller, args.header(), &kv.Delete{Key: e.Key, Recurse: args.Op == txn.DeleteTree, CAS: cas, Index: e.ModifyIndex})
		return done && cas, err
	case txn.Lock, txn.Unlock:
		return session.LockMethod.Call(ctx, a.Caller, args.header(), &session.Lock{Key: e.Key, Flags: e.Flags, Value: e.Value, Session: e.Session, Release: args.Op == txn.Unlock})
	}
	return false, rpc.Errorf(rpc.Invalid, "unknown KV operation %q", args.Op)
}

type keyRequest struct {
	queryRequest
	Key string
}

type entriesReply struct {
	Entries []*kvEntry
	queryMeta
}

func kvGet(ctx context.Context, a *Adapter, args *keyRequest) (entriesReply, error) {
	entries, meta, err := query(ctx, a, &args.queryRequest, kv.GetQuery, kv.Get{Key: args.Key})
	return entriesReply{convertRows(entries, toKVEntry), meta}, err
}

func kvList(ctx context.Context, a *Adapter, args *keyRequest) (entriesReply, error) {
	tree, meta, err := query(ctx, a, &args.queryRequest, kv.ListQuery, kv.List{Prefix: args.Key})
	return entriesReply{convertRows(tree.Entries, toKVEntry), meta}, err
}

type kvKeysRequest struct {
	queryRequest
	Prefix    string
	Separator string `codec:"Seperator"` // Consul's spelling
}

type kvKeysReply struct {
	Keys []string
	queryMeta
}

func kvListKeys(ctx context.Context, a *Adapter, args *kvKeysRequest) (kvKeysReply, error) {
	list, meta, err := query(ctx, a, &args.queryRequest, kv.KeysQuery, kv.Keys{Prefix: args.Prefix, Separator: args.Separator})
	meta.ResultsFilteredByACLs = list.Filtered && args.Token != ""
	return kvKeysReply{list.Keys, meta}, err
}
