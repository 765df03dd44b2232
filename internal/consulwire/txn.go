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

type TxnRequest struct {
	QueryRequest
	Ops []TxnOp
}

type TxnOp struct {
	KV        *TxnKVOp
	Node      *txn.NodeOp
	Service   *TxnServiceOp
	Check     *txn.CheckOp
	Session   *TxnSessionOp
	Intention *struct{}
}

type TxnKVOp struct {
	Verb   string
	DirEnt KVEntry
}

type TxnServiceOp struct {
	Verb, Node string
	Service    CatalogService
}

type TxnSessionOp struct {
	Verb    string
	Session SessionRow
}

// convert rejects what would be skipped, because a skipped operation could be the guard for the others.
func (o *TxnOp) convert(a *Adapter) (txn.Op, error) {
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
func (r *TxnRequest) ops(a *Adapter) (txn.Ops, error) {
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
	KV      *KVEntry
	Node    *CatalogNode
	Service *CatalogService
	Check   *CatalogCheck
}

type TxnReply struct {
	Results []txnResult
	Errors  []txn.OpError
}

func toTxnReply(results []txn.Result, failed []txn.OpError) TxnReply {
	reply := TxnReply{Errors: failed}
	if len(failed) == 0 {
		reply.Results = make([]txnResult, 0, len(results))
	}
	for _, r := range results {
		reply.Results = append(reply.Results, txnResult{toKVEntry(r.KV), r.Node, ToCatalogService(r.Service), r.Check})
	}
	return reply
}

func txnApply(ctx context.Context, a *Adapter, args *TxnRequest) (TxnReply, error) {
	ops, err := args.ops(a)
	if err != nil {
		return TxnReply{}, err
	}
	response, err := txn.WriteMethod.Call(ctx, a.Caller, args.header(), &ops)
	return toTxnReply(response.Results, response.Errors), err
}

type TxnReadReply struct {
	TxnReply
	QueryMeta
}

func txnRead(ctx context.Context, a *Adapter, args *TxnRequest) (TxnReadReply, error) {
	ops, err := args.ops(a)
	if err != nil {
		return TxnReadReply{}, err
	}
	response, err := txn.ReadMethod.Call(ctx, a.Caller, args.header(), &txn.Read{Ops: ops, ReadOptions: args.options().ReadOptions})
	return TxnReadReply{toTxnReply(response.Results, response.Errors), QueryMeta{
		Index: response.Index, KnownLeader: response.KnownLeader, LastContact: response.LastContact,
		ResultsFilteredByACLs: response.ResultsFilteredByACLs && args.Token != "",
	}}, err
}
