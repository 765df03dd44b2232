package view

import (
	"context"

	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// An Admission describes a read of local state to Config.Admit.
type Admission struct {
	rpc.Header
	Demand
	Traits *rpc.Traits
	Types  rpc.Types
	// Args is nil for a request from another agent, which has Encoded instead.
	Args    any
	Encoded []byte
}

// A Demand says how a query reads.
type Demand struct {
	Blocking   bool // a blocking query or a stream
	Consistent bool
	Resumed    bool // a stream of a result that the agent has already fetched
	Remote     bool // from another agent
}

// admit calls Config.Admit for a read of this agent.
func (v *Views) admit(ctx context.Context, def *query, opts *Options, args any, blocking bool) (*quota.Permit, error) {
	if v.Admit == nil || opts.Internal {
		return nil, nil
	}
	d := Demand{Blocking: blocking, Consistent: opts.Consistency == state.Consistent}
	return v.Admit(ctx, Admission{Header: opts.Header, Demand: d, Traits: &def.traits, Args: args})
}

// admitRequest calls Config.Admit for another agent's fetch or stream.
func (v *Views) admitRequest(ctx context.Context, h rpc.Header, q *Request, stream bool) (*quota.Permit, error) {
	def := v.queries[q.Query]
	if v.Admit == nil || def == nil { // an unknown query fails later
		return nil, nil
	}
	d := Demand{Blocking: stream, Consistent: q.Consistency == state.Consistent, Resumed: stream && q.CachedVersion != Version{}, Remote: true}
	return v.Admit(ctx, Admission{Header: h, Demand: d, Traits: &def.traits, Types: def.types, Encoded: q.Args})
}

// streamRefused handles a stream that a token quota refused, and reports whether to open another. The token's idle subscriptions
// may be what fills its quota, so a waiter gets a second attempt after they are closed. Otherwise the waiters get the error, and the
// cached result stays. The caller holds e.mu.
func (e *remoteEntry) streamRefused(err error) (retry bool) {
	if e.waiters > 0 && !quota.IsTokenRefusal(e.snapshot.Load().stateErr) {
		retry = e.closeIdleStreamsOfToken()
	}
	if !retry {
		e.unsubscribe(err)
	}
	return retry
}

// closeIdleStreamsOfToken ends the subscriptions without waiters that have e's token and datacenter, and reports whether there
// were any. The caller holds e.mu.
func (e *remoteEntry) closeIdleStreamsOfToken() (closed bool) {
	if e.views.idleStreams.Load() == 0 {
		return false
	}
	for _, value := range e.views.entries.Range {
		other, ok := value.(*remoteEntry)
		if ok && other.key.reader == e.key.reader && other.key.datacenter == e.key.datacenter && other.mu.TryLock() {
			if other.sub.countedIdle {
				other.unsubscribe(nil)
				closed = true
			}
			other.mu.Unlock()
		}
	}
	return closed
}
