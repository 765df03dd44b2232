package view

import (
	"context"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// relayOnce answers a query of another agent that is about another datacenter. Those who ask the same at the same moment,
// whichever agents they are, may share a question (see fetch).
func (v *Views) relayOnce(ctx context.Context, h rpc.Header, q *Ask) (*Packed, error) {
	m, err := v.relayed(h, q)
	if err != nil {
		return nil, err
	}
	out := m.beyond(ctx, q)
	if out.err != nil {
		return nil, out.err
	}
	return recipientOf(q).update(out.result, out.meta, m.left())
}

// relay sends another agent the answer to a query about another datacenter, now and after each change. All who follow the
// same result share one stream from there.
func (v *Views) relay(ctx context.Context, h rpc.Header, q *Ask, send func(*Packed) error) error {
	m, err := v.relayed(h, q)
	if err != nil {
		return err
	}
	out := m.beyond(ctx, q)
	if out.err != nil {
		return out.err
	}
	if !m.join() {
		return state.ErrStopped
	}
	defer m.leave()
	for to := recipientOf(q); ; {
		p, err := to.update(out.result, out.meta, m.left())
		if err != nil {
			return err
		}
		if err := send(p); err != nil || p.Resync {
			return err
		}
		if out = m.await(ctx, &Options{MinIndex: out.result.index}, nil); out.err != nil {
			return out.err
		}
	}
}

// beyond is fetch for who may hold a result that it has through another server. Where that is younger than the one here, both are of one
// server there, and of other rights: as the asker takes the younger one for the newest, that server has to make one for it.
func (m *mirror) beyond(ctx context.Context, q *Ask) outcome {
	out := m.fetch(ctx, q.ReadOptions)
	if out.err != nil || out.result.tag.Server != q.Have.Server || out.result.tag.Seq >= q.Have.Seq {
		return out
	}
	again := m.asking(q.ReadOptions, nil)
	again.Have = q.Have
	if _, err := m.views.Source.Fetch(ctx, again); err != nil {
		return outcome{err: err}
	}
	return m.fetch(ctx, q.ReadOptions)
}

// relayed finds the mirror of what another agent asks for.
func (v *Views) relayed(h rpc.Header, q *Ask) (*mirror, error) {
	known, err := v.find(q.Query)
	if err != nil {
		return nil, err
	}
	args, err := known.args(q.Args)
	if err != nil {
		return nil, err
	}
	return v.mirror(known, rpc.Header{Token: h.Token, Datacenter: h.Datacenter}, args)
}
