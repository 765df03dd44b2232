package rpc

import (
	"context"
	"net/netip"

	"lictor/internal/foundation/fairqueue"
)

// An Origin says on whose behalf a method runs. Source, Token and Agent are those of the request's Header.
type Origin struct {
	Source, Token string
	Agent         bool
	Queue         *fairqueue.Queue // of the server that runs the method; nil for the server's own work
}

// Do runs fn on the caller's turns: see fairqueue.Queue.Do. Without a queue, fn gets a nil Work and never waits.
func (o Origin) Do(ctx context.Context, fn func(*fairqueue.Work) error) error {
	if o.Queue == nil {
		return fn(nil)
	}
	return o.Queue.Do(ctx, o.Caller(), fn)
}

// Caller returns whose turn the request's work takes.
func (o Origin) Caller() fairqueue.Caller {
	c := fairqueue.Caller{Token: o.Token, Source: o.Source}
	if o.Agent {
		c.Lane = fairqueue.Agents
	}
	return c
}

// Origin returns on whose behalf the request is made.
func (h Header) Origin() Origin { return Origin{Source: h.Source, Token: h.Token, Agent: h.Agent} }

// originContext carries an Origin in one allocation.
type originContext struct {
	context.Context
	origin Origin
}

type originKey struct{}

// Value implements context.Context.
func (c *originContext) Value(key any) any {
	if key == (originKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// WithOrigin records on whose behalf ctx's work is done.
func WithOrigin(ctx context.Context, o Origin) context.Context { return &originContext{ctx, o} }

// OriginOf returns what WithOrigin recorded, or the zero value. It is set in the context of every RPC method.
func OriginOf(ctx context.Context) Origin {
	if c, ok := ctx.Value(originKey{}).(*originContext); ok {
		return c.origin
	}
	return Origin{}
}

// WithSource is WithOrigin for the address of a client. See Header.Source.
func WithSource(ctx context.Context, source string) context.Context {
	return WithOrigin(ctx, Origin{Source: source})
}

// SourceOf returns the address in ctx's Origin, or "".
func SourceOf(ctx context.Context) string { return OriginOf(ctx).Source }

// sourceOr returns the source that a peer reported. If there is none, or the client is on the peer's own host, the peer's
// address says more.
func sourceOr(reported, peer string) string {
	if reported == "" || isLoopback(reported) && !isLoopback(peer) {
		return peer
	}
	return reported
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
