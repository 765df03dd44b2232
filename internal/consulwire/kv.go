package consulwire

import (
	"context"

	"lictor/kv"
)

var kvMethods = map[string]Method{
	"KVS.Get": readMethod(kvGet),
}

type keyRequest struct {
	queryRequest
	Key string
}

type entriesReply struct {
	Entries []*kv.Entry
	queryMeta
}

func kvGet(ctx context.Context, a *Adapter, args *keyRequest) (entriesReply, error) {
	entries, meta, err := query(ctx, a, &args.queryRequest, kv.GetQuery, kv.Get{Key: args.Key})
	return entriesReply{entries, meta}, err
}
