package outbound

import (
	"context"

	wire "lictor/internal/consulwire"
	"lictor/internal/txn"
)

func writeTxn(ctx context.Context, c *call, ops *txn.Ops) (txn.Response, error) {
	reply, err := sendTxn(ctx, c, "Txn.Apply", *ops)
	return txnResponse(&reply.TxnReply), err
}

func readTxn(ctx context.Context, c *call, r *txn.Read) (txn.ReadResponse, error) {
	reply, err := sendTxn(ctx, c.withOptions(r.ReadOptions), "Txn.Read", r.Ops)
	response := txnResponse(&reply.TxnReply)
	return txn.ReadResponse{Results: response.Results, Errors: response.Errors, Index: reply.Index, KnownLeader: reply.KnownLeader,
		LastContact: reply.LastContact, ResultsFilteredByACLs: reply.ResultsFilteredByACLs}, err
}

func sendTxn(ctx context.Context, c *call, method string, ops txn.Ops) (wire.TxnReadReply, error) {
	args := wire.TxnRequest{QueryRequest: c.QueryRequest}
	for _, op := range ops {
		converted, err := c.toTxnOp(op)
		if err != nil {
			return wire.TxnReadReply{}, err
		}
		args.Ops = append(args.Ops, converted)
	}
	return invoke[wire.TxnReadReply](ctx, c, method, args)
}

func (c *call) toTxnOp(op txn.Op) (wire.TxnOp, error) {
	switch {
	case op.KV != nil && op.KV.TTL != "":
		return wire.TxnOp{}, c.needsLictor(keyTTLFeature)
	case op.KV != nil:
		e := op.KV
		return wire.TxnOp{KV: &wire.TxnKVOp{Verb: e.Verb,
			DirEnt: wire.KVEntry{Key: e.Key, Value: e.Value, Flags: e.Flags, Session: e.Session, ModifyIndex: e.Index}}}, nil
	case op.Node != nil:
		if op.Node.Node.Datacenter == "" {
			op.Node.Node.Datacenter = c.Datacenter
		}
		return wire.TxnOp{Node: op.Node}, nil
	case op.Service != nil:
		s := op.Service
		return wire.TxnOp{Service: &wire.TxnServiceOp{Verb: s.Verb, Node: s.Node, Service: *toRegisteredService(&s.Service)}}, c.checkInstance(&s.Service)
	case op.Check != nil:
		return wire.TxnOp{Check: op.Check}, c.checkCheck(&op.Check.Check)
	case op.Session != nil:
		return wire.TxnOp{Session: &wire.TxnSessionOp{Verb: op.Session.Verb, Session: wire.SessionRow{ID: op.Session.Session.ID}}}, nil
	}
	return wire.TxnOp{}, nil
}

func txnResponse(r *wire.TxnReply) txn.Response {
	response := txn.Response{Errors: r.Errors}
	if len(r.Errors) > 0 {
		return response
	}
	response.Errors, response.Results = nil, []txn.Result{}
	for _, result := range r.Results {
		response.Results = append(response.Results,
			txn.Result{KV: fromKVEntry(result.KV), Node: result.Node, Service: wire.FromCatalogService(result.Service), Check: result.Check})
	}
	return response
}
