package state

import "context"

// An Origin says when and by whom a command was submitted. It is part of the log entry, so commands may depend on it.
type Origin struct {
	Time     int64  // Unix nanoseconds on the leader
	Accessor string // token accessor ID, or ""
	Author   string // the token's description, or ""
	Note     string // the caller's change note, or ""
}

// Origin returns the origin of the current command. It is zero if the log entry has none.
func (tx *Tx) Origin() Origin { return tx.writing().origin }

// SetOrigin sets the origin of the next command.
func (tx *Tx) SetOrigin(o Origin) { tx.writing().origin = o }

type originKey struct{}

// WithOrigin attributes the commands submitted with the returned context. The log sets the time.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin that WithOrigin set, if any.
func OriginOf(ctx context.Context) Origin {
	o, _ := ctx.Value(originKey{}).(Origin)
	return o
}
