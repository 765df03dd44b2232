package state

import "context"

// An Origin says when and by whom a command was submitted. It is part of the log entry, so commands may depend on it.
type Origin struct {
	Time     int64  // Unix nanoseconds on the leader
	Accessor string // token accessor ID, or ""
}

// Origin returns the origin of the current command. It is zero if the log entry has none.
func (tx *Tx) Origin() Origin { return tx.writing().origin }

// SetOrigin sets the origin of the next command.
func (tx *Tx) SetOrigin(o Origin) { tx.writing().origin = o }

type accessorKey struct{}

// WithAccessor attributes the commands submitted with the returned context to a token.
func WithAccessor(ctx context.Context, accessor string) context.Context {
	return context.WithValue(ctx, accessorKey{}, accessor)
}

// AccessorOf returns the accessor ID that WithAccessor set, or "".
func AccessorOf(ctx context.Context) string {
	accessor, _ := ctx.Value(accessorKey{}).(string)
	return accessor
}
