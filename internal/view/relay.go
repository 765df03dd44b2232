package view

import (
	"context"

	"lictor/internal/rpc"
)

// relayOnce serves another agent's fetch for a remote datacenter. Concurrent fetches are coalesced across agents.
func (v *Views) relayOnce(ctx context.Context, h rpc.Header, q *Request) (*Response, error) {
	if q.BarrierOnly {
		barrier := *q
		barrier.Header, barrier.Subscribed = relayedHeader(h), false
		barrier.Header.Repeat = h.Repeat
		_, err := v.Source.Fetch(ctx, &barrier)
		return &Response{}, err
	}
	e, err := v.relayedEntry(h, q)
	if err != nil {
		return nil, err
	}
	out := e.fetchForRelay(ctx, q, h.Repeat)
	if out.err != nil {
		return nil, out.err
	}
	return recipientOf(h, q).respond(ctx, q, out.result, newResponse(out.result, out.meta, e.tokenTTL()))
}

// relay serves another agent's stream for a remote datacenter. All subscribers of a result share one upstream stream.
func (v *Views) relay(ctx context.Context, h rpc.Header, q *Request, send func(*Response) error) error {
	e, err := v.relayedEntry(h, q)
	if err != nil {
		return err
	}
	out := e.fetchForRelay(ctx, q, h.Repeat)
	if out.err != nil {
		return out.err
	}
	if err := e.join(); err != nil {
		return err
	}
	defer e.leave()
	var content contentFilter
	for to := recipientOf(h, q); ; {
		if to.indexUpdates || !content.repeats(out.result) {
			p := newResponse(out.result, out.meta, e.tokenTTL())
			p.Materialized = e.snapshot.Load().materialized
			if err := to.push(ctx, out.result, p, send); err != nil || p.Resync {
				return err
			}
		}
		out = e.await(ctx, &Options{MinIndex: out.result.index}, nil)
		if out.err != nil {
			return out.err
		}
	}
}

// fetchForRelay is fetch for a client that may hold a later version, obtained through another relay from the same remote server
// under the token's previous permissions. The client would prefer that version, so the remote server is made to evaluate a newer
// one (see localEntry.newerThan).
func (e *remoteEntry) fetchForRelay(ctx context.Context, q *Request, repeat bool) outcome {
	out := e.fetcher.fetch(ctx, q.ReadOptions, repeat)
	if out.err != nil || out.result.version.Server != q.CachedVersion.Server || out.result.version.Seq >= q.CachedVersion.Seq {
		return out
	}
	req := e.newRequest(q.ReadOptions, &basis{})
	req.CachedVersion, req.Header.Repeat = q.CachedVersion, true
	if _, err := e.views.Source.Fetch(ctx, req); err != nil {
		return outcome{err: err}
	}
	return e.fetcher.fetch(ctx, q.ReadOptions, true)
}

// relayedEntry returns the entry for another agent's request.
func (v *Views) relayedEntry(h rpc.Header, q *Request) (*remoteEntry, error) {
	def, err := v.find(q.Query)
	if err != nil {
		return nil, err
	}
	args, err := def.decodeArgs(q.Args)
	if err != nil {
		return nil, err
	}
	return v.remoteEntryFor(def, relayedHeader(h), args)
}

// relayedHeader returns the part of another agent's header that applies in the remote datacenter.
func relayedHeader(h rpc.Header) rpc.Header {
	return rpc.Header{Token: h.Token, Datacenter: h.Datacenter, Source: h.Source, Agent: h.Agent, Diagnosis: h.Diagnosis}
}
