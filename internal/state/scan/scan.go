// Package scan reads the state in the fair queue, for RPC methods whose work grows with the state.
package scan

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Run calls fn with an unwatched read transaction whose rows count towards the turns of ctx's caller. fn must obey the rules of
// fairqueue.Queue.Do; in particular, it must not read tx while it holds a sync.Mutex.
//
// If the token changed during a wait, Run returns acl.ErrOutdated and the server runs the whole method again. So a method must
// call Run before it writes.
func Run(ctx context.Context, db *state.DB, az acl.Authorizer, fn func(tx *state.Tx) error) error {
	var waited bool
	err := rpc.OriginOf(ctx).Do(ctx, func(w *fairqueue.Work) error {
		err := fn(db.ReadFor(w).Unwatched())
		_, waited = w.Waited()
		return err
	})
	if waited && !acl.Fresh(az) && !renewLease(ctx, az) {
		return acl.ErrOutdated
	}
	return err
}

type resolverKey struct{}

// A Resolver returns the current permissions of a token.
type Resolver func(ctx context.Context, token string) (acl.Authorizer, error)

// WithResolver lets Run keep its result if the caller's token is unchanged after its lease has ended. A retry could outlast the
// next lease too.
func WithResolver(ctx context.Context, resolve Resolver) context.Context {
	return context.WithValue(ctx, resolverKey{}, resolve)
}

func renewLease(ctx context.Context, old acl.Authorizer) bool {
	resolve, ok := ctx.Value(resolverKey{}).(Resolver)
	if !ok {
		return false
	}
	az, err := resolve(ctx, rpc.OriginOf(ctx).Token)
	return err == nil && acl.Equivalent(az, old)
}

// Value is Run for a function with a result. After an error it returns the zero value.
func Value[R any](ctx context.Context, db *state.DB, az acl.Authorizer, fn func(tx *state.Tx) (R, error)) (R, error) {
	var result, none R
	err := Run(ctx, db, az, func(tx *state.Tx) (err error) {
		result, err = fn(tx)
		return err
	})
	if err != nil {
		return none, err
	}
	return result, nil
}
