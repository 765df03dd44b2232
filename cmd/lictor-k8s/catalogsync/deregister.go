package catalogsync

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"lictor/internal/foundation/reason"
)

// isDeniedRemoval reports whether ACLs refused a transaction that only deletes instances.
func isDeniedRemoval(err error, ops []op) bool {
	r, ok := errors.AsType[*rollback](err)
	if !ok || r.reason != reason.PermissionDenied || len(ops) == 0 {
		return false
	}
	return !slices.ContainsFunc(ops, func(o op) bool { return o.Service == nil || o.Service.Verb != "delete" })
}

// deregister removes the instances of delete operations through the catalog, which needs only node:write. A transaction needs
// service:write, so an unready pod of a denied service would stay passing. The lock is checked first, but not atomically.
func (t *term) deregister(ctx context.Context, ops []op) error {
	if err := t.write(ctx); err != nil {
		return err
	}
	for _, o := range ops {
		body, err := json.Marshal(struct{ Node, ServiceID string }{o.Service.Node, o.Service.Service.ID})
		if err != nil {
			return err
		}
		if err := t.agent.put(ctx, "/v1/catalog/deregister", body); err != nil {
			return err
		}
	}
	return nil
}
