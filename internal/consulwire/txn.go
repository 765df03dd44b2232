package consulwire

import (
	"context"
	"errors"

	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/txn"
)

var txnMethods = map[string]Method{
	"Txn.Apply": writeMethod(txnApply),
	"Txn.Read":  readMethod(txnRead),
}

type txnRequest struct {
	queryRequest
	Ops []txnOp
}

type txnOp struct {
	KV        *txnKVOp
	Node      *txn.NodeOp
	Service   *txnServiceOp
	Check     *txn.CheckOp
	Session   *txnSessionOp
	Intention *struct{}
}

type txnKVOp struct {
	Verb   string
	DirEnt kvEntry
}

type txnServiceOp struct {
	Verb, Node string
	Service    catalogService
}

type txnSessionOp struct {
	Verb    string
	Session sessionRow
}

// convert rejects what would be skipped, because a skipped operation could be the guard for the others.
func (o *txnOp) convert(a *Adapter) (txn.Op, error) {
	kinds := 0
	for _, set := range []bool{o.KV != nil, o.Node != nil, o.Service != nil, o.Check != nil, o.Session != nil} {
		if set {
			kinds++
		}
	}
	switch {
	case o.Intention != nil:
		return txn.Op{}, errors.New("intentions are not supported in transactions")
	case kinds > 1:
		return txn.Op{}, errors.New("found several operations in one element")
	case o.KV != nil:
		e := &o.KV.DirEnt
		op := &txn.KVOp{Verb: o.KV.Verb, Key: e.Key, Value: e.Value, Flags: e.Flags, Index: e.ModifyIndex, Session: e.Session}
		return txn.Op{KV: op}, e.checkSize(a.MaxValueSize)
	case o.Service != nil:
		service, err := o.Service.Service.instance()
		if err != nil {
			return txn.Op{}, err
		}
		return txn.Op{Service: &txn.ServiceOp{Verb: o.Service.Verb, Node: o.Service.Node, Service: *service}}, nil
	case o.Session != nil:
		return txn.Op{Session: &txn.SessionOp{Verb: o.Session.Verb, Session: session.Session{ID: o.Session.Session.ID}}}, nil
	}
	return txn.Op{Node: o.Node, Check: o.Check}, nil
}

// ops converts the operations and enforces the size limits. Only keys and values count towards txn_max_req_len, so that
// a request whose JSON passed the client's limit also passes here.
func (r *txnRequest) ops(a *Adapter) (txn.Ops, error) {
	if len(r.Ops) > txn.MaxOps {
		return nil, rpc.Errorf(rpc.Invalid, "Transaction contains too many operations (%d > %d)", len(r.Ops), txn.MaxOps)
	}
	ops := make(txn.Ops, len(r.Ops))
	var size int64
	for i := range r.Ops {
		var err error
		if ops[i], err = r.Ops[i].convert(a); err != nil {
			return nil, rpc.Errorf(rpc.Invalid, "transaction operation %d: %v", i, err)
		}
		if op := ops[i].KV; op != nil {
			size += int64(len(op.Key) + len(op.Value))
		}
	}
	if a.MaxTxnSize > 0 && size > a.MaxTxnSize {
		return nil, rpc.Errorf(rpc.Invalid, "Transaction is too large (%d > %d bytes): raise limits.txn_max_req_len on the servers", size, a.MaxTxnSize)
	}
	return ops, nil
}

type txnResult struct {
	KV      *kvEntry
	Node    *catalogNode
	Service *catalogService
	Check   *catalogCheck
}

type txnReply struct {
	Results []txnResult
	Errors  []txn.OpError
}

func toTxnReply(results []txn.Result, failed []txn.OpError) txnReply {
	reply := txnReply{Errors: failed}
	if len(failed) == 0 {
		reply.Results = make([]txnResult, 0, len(results))
	}
	for _, r := range results {
		reply.Results = append(reply.Results, txnResult{toKVEntry(r.KV), r.Node, toCatalogService(r.Service), r.Check})
	}
	return reply
}

func txnApply(ctx context.Context, a *Adapter, args *txnRequest) (txnReply, error) {
	ops, err := args.ops(a)
	if err != nil {
		return txnReply{}, err
	}
	response, err := txn.WriteMethod.Call(ctx, a.Caller, args.header(), &ops)
	return toTxnReply(response.Results, response.Errors), err
}

type txnReadReply struct {
	txnReply
	queryMeta
}

func txnRead(ctx context.Context, a *Adapter, args *txnRequest) (txnReadReply, error) {
	ops, err := args.ops(a)
	if err != nil {
		return txnReadReply{}, err
	}
	response, err := txn.ReadMethod.Call(ctx, a.Caller, args.header(), &txn.Read{Ops: ops, ReadOptions: args.options().ReadOptions})
	return txnReadReply{toTxnReply(response.Results, response.Errors), queryMeta{
		Index: response.Index, KnownLeader: response.KnownLeader, LastContact: response.LastContact,
		ResultsFilteredByACLs: response.ResultsFilteredByACLs && args.Token != "",
	}}, err
}
