package consulwire

import (
	"cmp"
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

// KVEntry is kv.Entry without the TTL, which Consul does not have.
type KVEntry struct {
	Key         string
	Value       []byte
	Flags       uint64
	Session     string
	LockIndex   uint64
	CreateIndex uint64
	ModifyIndex uint64
}

func toKVEntry(e *kv.Entry) *KVEntry {
	if e == nil {
		return nil
	}
	return &KVEntry{e.Key, e.Value, e.Flags, e.Session, e.LockIndex, e.CreateIndex, e.ModifyIndex}
}

func (e *KVEntry) checkSize(limit int64) error {
	if limit > 0 && int64(len(e.Value)) > limit {
		return rpc.Errorf(rpc.Invalid, "Value for key %q is too large (%d > %d bytes): raise limits.kv_max_value_size on the servers", e.Key, len(e.Value), limit)
	}
	return nil
}

type KVApplyRequest struct {
	Request
	Op     string
	DirEnt KVEntry
}

// kvApply reports whether a conditional write took effect. Like Consul, it returns false for unconditional writes.
func kvApply(ctx context.Context, a *Adapter, args *KVApplyRequest) (bool, error) {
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

type KeyRequest struct {
	QueryRequest
	Key string
}

type EntriesReply struct {
	Entries []*KVEntry
	QueryMeta
}

func kvGet(ctx context.Context, a *Adapter, args *KeyRequest) (EntriesReply, error) {
	entries, meta, err := query(ctx, a, &args.QueryRequest, kv.GetQuery, kv.Get{Key: args.Key})
	return EntriesReply{ConvertRows(entries, toKVEntry), meta}, err
}

func kvList(ctx context.Context, a *Adapter, args *KeyRequest) (EntriesReply, error) {
	tree, meta, err := query(ctx, a, &args.QueryRequest, kv.ListQuery, kv.List{Prefix: args.Key})
	rows, canceled := convertInTurn(ctx, args.Token, tree.Entries, toKVEntry)
	return EntriesReply{rows, meta}, cmp.Or(err, canceled)
}

type KVKeysRequest struct {
	QueryRequest
	Prefix    string
	Separator string `codec:"Seperator"` // Consul's spelling
}

type KVKeysReply struct {
	Keys []string
	QueryMeta
}

func kvListKeys(ctx context.Context, a *Adapter, args *KVKeysRequest) (KVKeysReply, error) {
	list, meta, err := query(ctx, a, &args.QueryRequest, kv.KeysQuery, kv.Keys{Prefix: args.Prefix, Separator: args.Separator})
	meta.ResultsFilteredByACLs = list.Filtered && args.Token != ""
	return KVKeysReply{list.Keys, meta}, err
}
