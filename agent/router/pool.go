package router

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"time"

	"lictor/internal/consulwire/grpcapi"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/consulwire/transport"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A Pool sends each RPC in the protocol of its target: Lictor's own, or translated to Consul's.
type Pool struct {
	lictor     *rpc.Pool
	consul     *transport.Pool
	consulGRPC grpcapi.Pool // its connections end with those of consul
	datacenter string       // this agent's
	defaults   outbound.Defaults
	featureOf  func(name string) string
}

// connections is what both protocols' pools can do with a connection.
type connections interface {
	Ping(ctx context.Context, t rpc.Target) error
	Retire(t rpc.Target)
	RetireSuspect(t rpc.Target)
	Disconnect(t rpc.Target)
}

func (p *Pool) connectionsTo(t rpc.Target) connections {
	if t.IsConsul() {
		return p.consul
	}
	return p.lictor
}

func (p *Pool) consulClient(t rpc.Target) *outbound.Client {
	server := outbound.Server{Datacenter: cmp.Or(t.Datacenter, p.datacenter), Version: t.ConsulVersion}
	return &outbound.Client{Conn: p.consul.Conn(t), Subscriber: p.consulGRPC.Subscriber(p.consul, t), Server: server, Defaults: p.defaults,
		FeatureOf: p.featureOf}
}

// Call sends an encoded RPC to one server and returns its encoded reply. The caller may reuse args afterwards.
func (p *Pool) Call(ctx context.Context, t rpc.Target, h rpc.Header, method string, args []byte) ([]byte, error) {
	switch {
	case !t.IsConsul():
		return p.lictor.Call(ctx, t, h, method, args)
	case method != FetchMethod:
		return p.consulClient(t).Call(ctx, h, method, bytes.Clone(args)) // its request can outlast a canceled call
	}
	q := new(view.Request)
	if err := rpc.Decode(args, q); err != nil {
		return nil, err
	}
	response, err := p.consulClient(t).Fetch(ctx, h, q)
	if err != nil {
		return nil, err
	}
	return response.MarshalMsg(nil)
}

// stream passes each message of a stream to deliver until either side fails, the stream ends or ctx is done.
func (p *Pool) stream(ctx context.Context, t rpc.Target, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	if t.IsConsul() {
		return p.streamFromConsul(ctx, t, h, method, args, deliver)
	}
	s, err := p.lictor.Stream(ctx, t, h, method, args)
	if err != nil {
		return err
	}
	defer s.Close()
	for {
		body, err := s.Next(ctx)
		if err != nil {
			return err
		}
		if err := deliver(body); err != nil {
			return err
		}
	}
}

func (p *Pool) streamFromConsul(ctx context.Context, t rpc.Target, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	switch method {
	case LeaderMethod:
		return p.streamConsulLeader(ctx, t, deliver)
	case FollowMethod:
		q := new(view.Request)
		if err := rpc.Decode(args, q); err != nil {
			return err
		}
		return p.consulClient(t).Follow(ctx, h, q, func(response *view.Response) error {
			body, err := response.MarshalMsg(nil)
			if err != nil {
				return err
			}
			return deliver(body)
		})
	}
	return p.consulClient(t).Unsupported(method)
}

// streamConsulLeader reports the server itself as the leader if it knows one, because Consul servers expect to forward.
func (p *Pool) streamConsulLeader(ctx context.Context, t rpc.Target, deliver func([]byte) error) error {
	known, err := p.consulClient(t).KnowsLeader(ctx)
	if err != nil {
		return err
	}
	if !known { // the pause paces the caller's next attempt
		return cmp.Or(deliver(nil), retry.Sleep(ctx, time.Second), state.ErrNoLeader)
	}
	if err := deliver([]byte(t.ID)); err != nil {
		return err
	}
	return p.consul.AwaitClose(ctx, t)
}

// saveSnapshot writes a server's snapshot to w, after calling before.
func (p *Pool) saveSnapshot(ctx context.Context, t rpc.Target, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	if !t.IsConsul() {
		return p.saveFromLictor(ctx, t, h, opts, w, before)
	}
	client := p.consulClient(t)
	h.Datacenter = cmp.Or(h.Datacenter, client.Server.Datacenter)
	return client.TranslateError(p.consul.SaveSnapshot(ctx, t, h, opts, w, before), false)
}

// restoreSnapshot restores a snapshot, and writes the server's report if it has one.
func (p *Pool) restoreSnapshot(ctx context.Context, t rpc.Target, h rpc.Header, snapshot io.Reader, report io.Writer) error {
	if !t.IsConsul() {
		return p.lictor.Transfer(ctx, t, h, RestoreMethod, nil, snapshot, report)
	}
	client := p.consulClient(t)
	h.Datacenter = cmp.Or(h.Datacenter, client.Server.Datacenter)
	return client.TranslateError(p.consul.RestoreSnapshot(ctx, t, h, snapshot), true)
}

// Ping blocks until t proves to be alive.
func (p *Pool) Ping(ctx context.Context, t rpc.Target) error { return p.connectionsTo(t).Ping(ctx, t) }

// Retire stops using the connection to t, and lets the writes in flight complete.
func (p *Pool) Retire(t rpc.Target) { p.connectionsTo(t).Retire(t) }

// RetireSuspect is like Retire, but fails the writes in flight if the server does not respond to a ping.
func (p *Pool) RetireSuspect(t rpc.Target) { p.connectionsTo(t).RetireSuspect(t) }

// Disconnect closes the connection to a server that has left, and fails its calls.
func (p *Pool) Disconnect(t rpc.Target) { p.connectionsTo(t).Disconnect(t) }

// DisconnectUnresponsive is like Disconnect, for a server that failed a Ping. Writes to a draining server still complete.
func (p *Pool) DisconnectUnresponsive(t rpc.Target) {
	p.lictor.DisconnectUnresponsive(t)
	p.consul.Disconnect(t)
}

// RetireAll retires every connection, so that new dial settings take effect.
func (p *Pool) RetireAll() {
	p.lictor.RetireAll()
	p.consul.RetireAll()
}

// Stop closes all connections.
func (p *Pool) Stop() {
	p.lictor.Stop()
	p.consul.Stop()
}
