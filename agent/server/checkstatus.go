package server

import (
	"context"
	"errors"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/enrollment"
	"lictor/internal/rpc"
	"lictor/internal/txn"
)

// setCheckStatus serves catalog.SetCheckStatusMethod. It writes a check-and-set transaction, which every release applies.
// catalog.UpdateChecks would require a server feature.
func (s *services) setCheckStatus(ctx context.Context, az acl.Authorizer, r *catalog.SetCheckStatus) (bool, error) {
	tx := s.catalog.Log.DB().ReadUnwatched()
	row, err := r.Prepare(tx, az)
	if err != nil {
		return false, err
	}
	if enrollment.IsEvicted(tx, r.Node, r.NodeID) {
		return false, rpc.Errorf(rpc.Conflict, "the host %s with the node ID %s was removed from the cluster", r.Node, r.NodeID)
	}
	_, err = s.catalog.Log.Apply(ctx, &txn.Apply{Ops: txn.Ops{{Check: &txn.CheckOp{Verb: txn.CAS, Check: *row}}}})
	if failure, ok := errors.AsType[*txn.Failure](err); ok {
		return false, rpc.Errorf(rpc.Conflict, "%s", failure.Errors[0].What)
	}
	return err == nil, err
}
