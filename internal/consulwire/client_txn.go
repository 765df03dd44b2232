package consulwire

import (
	"context"

	"lictor/internal/txn"
)

func writeTxn(ctx context.Context, c *call, ops *txn.Ops) (txn.Response, error) {
	reply, err := sendTxn(ctx, c, "Txn.Apply", *ops)
	return reply.response(), err
}

func readTxn(ctx context.Context, c *call, r *txn.Read) (txn.ReadResponse, error) {
	reply, err := sendTxn(ctx, c.withOptions(r.ReadOptions), "Txn.Read", r.Ops)
	response := reply.response()
	return txn.ReadResponse{Results: response.Results, Errors: response.Errors, Index: reply.Index, KnownLeader: reply.KnownLeader,
		LastContact: reply.LastContact, ResultsFilteredByACLs: reply.ResultsFilteredByACLs}, err
}

func sendTxn(ctx context.Context, c *call, method string, ops txn.Ops) (txnReadReply, error) {
	args := txnRequest{queryRequest: c.queryRequest}
	for _, op := range ops {
		converted, err := c.toTxnOp(op)
		if err != nil {
			return txnReadReply{}, err
		}
		args.Ops = append(args.Ops, converted)
	}
	return invoke[txnReadReply](ctx, c, method, args)
}

func (c *call) toTxnOp(op txn.Op) (txnOp, error) {
	switch {
	case op.KV != nil && op.KV.TTL != "":
		return txnOp{}, c.needsLictor(keyTTLFeature)
	case op.KV != nil:
		e := op.KV
		return txnOp{KV: &txnKVOp{e.Verb, kvEntry{Key: e.Key, Value: e.Value, Flags: e.Flags, Session: e.Session, ModifyIndex: e.Index}}}, nil
	case op.Node != nil:
		if op.Node.Node.Datacenter == "" {
			op.Node.Node.Datacenter = c.Datacenter
		}
		return txnOp{Node: op.Node}, nil
	case op.Service != nil:
		s := op.Service
		return txnOp{Service: &txnServiceOp{s.Verb, s.Node, *toCatalogService(&s.Service)}}, c.checkInstance(&s.Service)
	case op.Check != nil:
		return txnOp{Check: op.Check}, c.checkCheck(&op.Check.Check)
	case op.Session != nil:
		return txnOp{Session: &txnSessionOp{op.Session.Verb, sessionRow{ID: op.Session.Session.ID}}}, nil
	}
	return txnOp{}, nil
}

func (r *txnReply) response() txn.Response {
	response := txn.Response{Errors: r.Errors}
	if len(r.Errors) > 0 {
		return response
	}
	response.Errors, response.Results = nil, []txn.Result{}
	for _, result := range r.Results {
		response.Results = append(response.Results, txn.Result{KV: fromKVEntry(result.KV), Node: result.Node, Service: fromCatalogService(result.Service), Check: result.Check})
	}
	return response
}
