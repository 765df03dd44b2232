// Package federation forwards RPCs to other datacenters, with concurrency limits, a circuit breaker and relaying.
package federation

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"lictor/agent/base"
	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// Federation is a server's way to the servers of other datacenters, which it knows from the WAN pool, and to its neighbours, through
// which others can be reached.
type Federation struct {
	*base.Env
	route         *router.Router
	lan, wan      *gossip.Pool // wan is nil if WAN gossip is disabled
	outboundToken func(context.Context, string) string

	mu      sync.Mutex // guards others
	remotes map[string]*remoteDC
}

// New returns a Federation. outboundToken maps a request's token to the one that may leave the datacenter.
func New(env *base.Env, route *router.Router, lan, wan *gossip.Pool, outboundToken func(context.Context, string) string) *Federation {
	return &Federation{Env: env, route: route, lan: lan, wan: wan, outboundToken: outboundToken, remotes: map[string]*remoteDC{}}
}

// rankInterval is how often servers are put in order anew: how near they are is only learned with time.
const rankInterval = time.Minute

// WatchWAN keeps what is known of the servers of other datacenters, until the events end.
func (f *Federation) WatchWAN(events <-chan gossip.Event) {
	tick := time.NewTicker(rankInterval)
	defer tick.Stop()
	for {
		select {
		case e, ok := <-events:
			switch {
			case !ok:
				return
			case e.Type == gossip.EventsLost:
				f.set(f.wan.Members())
			default:
				f.update(e)
			}
		case <-tick.C:
			f.set(f.wan.Members())
		}
	}
}

// set learns of all members of the WAN pool at once.
func (f *Federation) set(members []gossip.Member) {
	byDatacenter := map[string][]gossip.Member{}
	for _, m := range members {
		if f.isRemoteServer(m) {
			byDatacenter[m.Meta.Datacenter] = append(byDatacenter[m.Meta.Datacenter], m)
		}
	}
	for name, members := range byDatacenter {
		f.updateServers(name, gossip.EventsLost, func(r *router.ServerList) []rpc.Target { return r.Set(members) })
	}
	var gone []rpc.Target
	f.mu.Lock()
	for name, r := range f.remotes {
		if byDatacenter[name] == nil && name != f.Cfg.Node.Datacenter {
			delete(f.remotes, name)
			gone = append(gone, r.servers.Set(nil)...)
		}
	}
	f.mu.Unlock()
	f.route.Disconnect(gone, gossip.EventsLost) // which may take seconds, as connections are closed
}

// update learns of a change of one member.
func (f *Federation) update(e gossip.Event) {
	if f.isRemoteServer(e.Member) {
		f.updateServers(e.Member.Meta.Datacenter, e.Type, func(r *router.ServerList) []rpc.Target { return r.Update(e) })
	}
}

// HandleLANEvent learns of a change in the LAN pool: the other servers of this datacenter may reach one that this server does not.
func (f *Federation) HandleLANEvent(e gossip.Event) {
	self := func(m gossip.Member) bool { return m.Meta.ID == f.NodeID }
	switch own := f.Cfg.Node.Datacenter; {
	case e.Type == gossip.EventsLost:
		f.updateServers(own, e.Type, func(r *router.ServerList) []rpc.Target { return r.Set(slices.DeleteFunc(f.lan.Members(), self)) })
	case !self(e.Member): // note knows who counts
		f.updateServers(own, e.Type, func(r *router.ServerList) []rpc.Target { return r.Update(e) })
	}
}

// updateServers changes the roster of a datacenter, and meets one that had no servers before.
func (f *Federation) updateServers(name string, how gossip.EventType, change func(*router.ServerList) (gone []rpc.Target)) {
	r := f.remote(name)
	appears := len(r.servers.All()) == 0
	f.route.Disconnect(change(r.servers), how)
	if appears {
		f.Tasks.Go(r.initialProbe)
	}
}

// isRemoteServer tells whether a member is a server of another datacenter.
func (f *Federation) isRemoteServer(m gossip.Member) bool {
	return m.Ours && m.Meta.Server && m.Meta.Datacenter != f.Cfg.Node.Datacenter
}

// remote finds a datacenter, or makes what there is to know of it.
func (f *Federation) remote(name string) *remoteDC {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.remotes[name]
	if r == nil {
		r = newRemoteDC(f, name)
		f.remotes[name] = r
	}
	return r
}

// find finds the datacenter that a call is for. A call that another datacenter has sent here is sent on only if it is to go
// through here, or is owned elsewhere, and that once. It is left as it is to be sent.
func (f *Federation) find(ctx context.Context, h *rpc.Header) (*remoteDC, error) {
	f.mu.Lock()
	r := f.remotes[h.Datacenter]
	f.mu.Unlock()
	if r == nil || h.Hops == hopFinal || len(r.servers.All()) == 0 && f.left(h.Datacenter) {
		return nil, rpc.ErrNoDatacenter
	}
	if h.Hops != HopPrimary {
		h.Hops = hopFinal
	}
	h.Token = f.outboundToken(ctx, h.Token)
	return r, nil
}

// left tells whether all servers of a datacenter have left: others may be out of reach, and come back.
func (f *Federation) left(name string) bool {
	return !slices.ContainsFunc(f.wan.Members(), func(m gossip.Member) bool {
		return m.Ours && m.Meta.Datacenter == name && m.Status != gossip.StatusLeft
	})
}

// What Header.Hops says of a call: that it is to be sent on once more, or not at all; or that a datacenter which does not own
// what it is about has sent it on to the one that does.
const (
	hopRelay   = 1
	hopFinal   = 2
	HopPrimary = 3
)

// Call brings an encoded call to another datacenter, through a third one if there is no other way.
func (f *Federation) Call(ctx context.Context, h rpc.Header, method string, args []byte, kind rpc.Traits) ([]byte, error) {
	from, token := h.Hops, h.Token
	r, err := f.find(ctx, &h)
	if err != nil {
		return nil, err
	}
	if from == hopRelay { // the other datacenter has found no way
		r.probeAll()
	}
	reply, err := r.call(ctx, h, method, args, kind)
	var lost *unreachableError
	if from == 0 && errors.As(err, &lost) {
		err = f.viaRelay(ctx, r, err, func(hub *remoteDC) error {
			round := h
			round.Hops = hopRelay
			var err error
			reply, err = hub.call(ctx, round, method, args, kind)
			return err
		})
	}
	return reply, f.explainDenial(err, token, h)
}

// explainDenial adds to a denial that the token which was given is not that with which the call was sent: find has kept it here.
func (f *Federation) explainDenial(err error, given string, sent rpc.Header) error {
	if sent.Token == given || rpc.CodeOf(err) != rpc.PermissionDenied {
		return err
	}
	return rpc.Errorf(rpc.PermissionDenied, "%s (the token that was given is local to datacenter %q and stays there)", err, f.Cfg.Node.Datacenter)
}

// viaRelay tries a way through another datacenter, and once more if that is none any more. If there is none, the error stays what
// it was.
func (f *Federation) viaRelay(ctx context.Context, to *remoteDC, direct error, try func(hub *remoteDC) error) error {
	for range 2 {
		hub := to.findRelay().wait(ctx)
		if hub == nil {
			break
		}
		err := try(hub)
		if !isNoRoute(err) {
			return err
		}
		to.dropRelay(hub)
	}
	return direct
}

// relayCandidates are those that may know a way to a datacenter: this one, for its other servers, and the nearest others.
func (f *Federation) relayCandidates(to *remoteDC) []*remoteDC {
	var hubs []*remoteDC
	for _, name := range f.DatacenterNames() {
		f.mu.Lock()
		hub := f.remotes[name]
		f.mu.Unlock()
		if hub != nil && hub != to && !hub.circuitOpen.Load() && len(hubs) < maxRelays {
			hubs = append(hubs, hub)
		}
	}
	return hubs
}

// Fetch implements view.Source.
func (f *Federation) Fetch(ctx context.Context, q *view.Ask) (*view.Packed, error) {
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return nil, err
	}
	reply, err := f.Call(ctx, q.Header, router.FetchMethod, args, rpc.Traits{Repeatable: true})
	if err != nil {
		return nil, err
	}
	p := new(view.Packed)
	return p, rpc.Decode(reply, p)
}

// Follow implements view.Source.
func (f *Federation) Follow(ctx context.Context, q *view.Ask, deliver func(*view.Packed) error) error {
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return err
	}
	return f.Stream(ctx, q.Header, router.FollowMethod, args, func(body []byte) error {
		p := new(view.Packed)
		if err := rpc.Decode(body, p); err != nil {
			return err
		}
		return deliver(p)
	})
}

// errDirectRestored ends a stream that goes round.
var errDirectRestored = rpc.Errorf(rpc.Unreachable, "the datacenter can be asked without a way round again")

// Stream delivers what a server of another datacenter sends, until that ends. It goes through a third one if, and for as long as,
// there is no other way.
func (f *Federation) Stream(ctx context.Context, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	from, token := h.Hops, h.Token
	r, err := f.find(ctx, &h)
	if err != nil {
		return err
	}
	if from == hopRelay {
		r.probeAll()
	}
	err = r.stream(ctx, h, method, args, deliver)
	var lost *unreachableError
	if from == 0 && errors.As(err, &lost) {
		lit := r.recovered()
		err = f.viaRelay(ctx, r, err, func(hub *remoteDC) error {
			ctx, end := context.WithCancelCause(ctx)
			defer end(nil)
			go func() {
				select {
				case <-lit:
					end(errDirectRestored)
				case <-ctx.Done():
				}
			}()
			round := h
			round.Hops = hopRelay
			err := hub.stream(ctx, round, method, args, deliver)
			if errors.Is(context.Cause(ctx), errDirectRestored) {
				return errDirectRestored
			}
			return err
		})
	}
	return f.explainDenial(err, token, h)
}

// SaveSnapshot lets a server of another datacenter make an archive.
func (f *Federation) SaveSnapshot(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	return f.transfer(ctx, h, func(r *router.Router, choose func() (rpc.Target, bool), h rpc.Header) error {
		return r.SaveSnapshot(ctx, choose, h, opts, w, before)
	})
}

// RestoreSnapshot sends an archive to another datacenter.
func (f *Federation) RestoreSnapshot(ctx context.Context, h rpc.Header, archive io.Reader, report io.Writer) error {
	return f.transfer(ctx, h, func(r *router.Router, choose func() (rpc.Target, bool), h rpc.Header) error {
		return r.RestoreSnapshot(ctx, choose, h, archive, report)
	})
}

// transfer lets a server of another datacenter have or give an archive. It goes through a third one if there is no other way.
func (f *Federation) transfer(ctx context.Context, h rpc.Header, do func(r *router.Router, choose func() (rpc.Target, bool), h rpc.Header) error) error {
	from, token := h.Hops, h.Token
	r, err := f.find(ctx, &h)
	if err != nil {
		return err
	}
	by := func(hub *remoteDC, h rpc.Header) error {
		return hub.transfer(func(choose func() (rpc.Target, bool)) error { return do(hub.route, choose, h) })
	}
	err = by(r, h)
	var lost *unreachableError
	if from != 0 || !errors.As(err, &lost) {
		return f.explainDenial(err, token, h)
	}
	hub := r.findRelay().wait(ctx)
	if hub == nil {
		return err
	}
	h.Hops = hopRelay
	err = by(hub, h)
	if isNoRoute(err) {
		r.dropRelay(hub) // what has been streamed cannot be had again, so no other way is tried
	}
	return f.explainDenial(err, token, h)
}
