// Package federation forwards RPCs to other datacenters, with concurrency limits, a circuit breaker and relaying.
package federation

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// Config configures a Federation.
type Config struct {
	Context    context.Context // ends background probes and joins
	Go         func(func())    // starts a goroutine that shutdown waits for
	NodeID     string
	NodeName   string
	Datacenter string
	Router     *router.Router
	LAN, WAN   *gossip.Pool     // WAN is nil if WAN gossip is disabled
	Transport  gossip.Transport // of WAN gossip
	Log        *slog.Logger
	Metrics    *telemetry.Registry

	// OutboundToken maps a request's token to the one that may leave the datacenter. It reports false if that is the federation's
	// DNS token, which is missing.
	OutboundToken func(ctx context.Context, token string) (outbound string, ok bool)
	// InCutover reports whether the server is replacing a Consul server, and may have yet to join the other datacenters.
	InCutover func() bool
	// IsEnrolled reports whether the replicated state lists a datacenter as a member, so that it exists even if gossip lacks it. It may be nil.
	IsEnrolled func(datacenter string) bool
	// ThroughGateways reports whether federation through mesh gateways is in effect. It may be nil.
	ThroughGateways func() bool
}

// Federation routes a server's cross-datacenter RPCs. It tracks remote servers through WAN gossip, and local servers as
// possible relays.
type Federation struct {
	cfg Config

	mu      sync.Mutex // guards remotes
	remotes map[string]*remoteDC
}

// New returns a Federation that knows no remote datacenters until WatchWAN runs.
func New(c Config) *Federation { return &Federation{cfg: c, remotes: map[string]*remoteDC{}} }

// rankInterval is how often servers are sorted again, because coordinates converge slowly, and how often missing ones are joined.
const rankInterval = time.Minute

// WatchWAN updates the remote server lists, and keeps the local servers in the WAN pool, until events is closed.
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
				f.set(f.cfg.WAN.Servers())
			default:
				f.update(e)
				f.recallLocalServer(e)
			}
		case <-tick.C:
			f.set(f.cfg.WAN.Servers())
			f.floodMissing()
		}
	}
}

// set rebuilds the remote server lists from the WAN members.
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
	var gone []*remoteDC
	f.mu.Lock()
	for name, r := range f.remotes {
		if byDatacenter[name] == nil && name != f.cfg.Datacenter {
			delete(f.remotes, name)
			gone = append(gone, r)
		}
	}
	f.mu.Unlock()
	for _, r := range gone { // outside the lock: Set may log, and closing connections can take seconds
		f.cfg.Router.Disconnect(r.servers.Set(nil), gossip.EventsLost)
	}
}

// update applies one WAN event.
func (f *Federation) update(e gossip.Event) {
	if f.isRemoteServer(e.Member) {
		f.updateServers(e.Member.Meta.Datacenter, e.Type, func(r *router.ServerList) []rpc.Target { return r.Update(e) })
	}
}

// HandleLANEvent tracks the other local servers, which may reach a datacenter that this server cannot.
func (f *Federation) HandleLANEvent(e gossip.Event) {
	self := func(m gossip.Member) bool { return m.Meta.ID == f.cfg.NodeID }
	switch own := f.cfg.Datacenter; {
	case e.Type == gossip.EventsLost:
		f.updateServers(own, e.Type, func(r *router.ServerList) []rpc.Target { return r.Set(slices.DeleteFunc(f.cfg.LAN.Servers(), self)) })
	case !self(e.Member): // Update ignores client agents
		f.updateServers(own, e.Type, func(r *router.ServerList) []rpc.Target { return r.Update(e) })
	}
}

// updateServers changes a datacenter's server list and probes the datacenter if the list was empty.
func (f *Federation) updateServers(name string, eventType gossip.EventType, change func(*router.ServerList) (removed []rpc.Target)) {
	r := f.remote(name)
	wasEmpty := len(r.servers.All()) == 0
	f.cfg.Router.Disconnect(change(r.servers), eventType)
	if wasEmpty {
		f.cfg.Go(r.initialProbe)
	}
}

// isRemoteServer reports whether m is a server in another datacenter.
func (f *Federation) isRemoteServer(m gossip.Member) bool {
	return m.IsServer() && m.Meta.Datacenter != f.cfg.Datacenter
}

// remote returns the state of a datacenter, creating it if needed.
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

// find returns the target datacenter and prepares h for forwarding. A request from another datacenter is forwarded at most
// once, as a relay or to the primary.
func (f *Federation) find(ctx context.Context, h *rpc.Header) (*remoteDC, error) {
	f.mu.Lock()
	r := f.remotes[h.Datacenter]
	f.mu.Unlock()
	unlisted := r == nil || (len(r.servers.All()) == 0 && f.left(h.Datacenter))
	enrolled := unlisted && f.cfg.IsEnrolled != nil && f.cfg.IsEnrolled(h.Datacenter)
	if h.Hops != hopFinal && (enrolled || (r == nil && f.awaitsJoin(h.Datacenter))) {
		return nil, &unreachableError{h.Datacenter, errNotJoined} // DNS would turn ErrNoDatacenter into NXDOMAIN
	}
	if unlisted || h.Hops == hopFinal {
		return nil, rpc.ErrNoDatacenter
	}
	if h.Hops != HopPrimary {
		h.Hops = hopFinal
	}
	var ok bool
	if h.Token, ok = f.cfg.OutboundToken(ctx, h.Token); !ok {
		return nil, missingDNSToken(f.cfg.Datacenter)
	}
	return r, nil
}

// awaitsJoin reports whether a datacenter may be unknown only because a cutover has not joined the WAN yet, or has just done so and
// WatchWAN is behind.
func (f *Federation) awaitsJoin(name string) bool {
	if f.cfg.WAN == nil || !f.cfg.InCutover() {
		return false
	}
	joined := slices.ContainsFunc(f.cfg.WAN.Servers(), f.isRemoteServer)
	return !joined || !f.left(name)
}

// left reports whether all servers of a datacenter have left. Failed servers may still return.
func (f *Federation) left(name string) bool {
	return !slices.ContainsFunc(f.cfg.WAN.Servers(), func(m gossip.Member) bool {
		return m.IsServer() && m.Meta.Datacenter == name && m.Status != gossip.StatusLeft
	})
}

// Values of Header.Hops: relay once more, do not forward, or forwarded by a secondary datacenter to the primary.
const (
	hopRelay   = 1
	hopFinal   = 2
	HopPrimary = 3
)

// Call forwards an encoded RPC to another datacenter, through a relay if there is no direct route.
func (f *Federation) Call(ctx context.Context, h rpc.Header, method string, args []byte, traits rpc.Traits) ([]byte, error) {
	from, token := h.Hops, h.Token
	r, err := f.find(ctx, &h)
	if err != nil {
		return nil, err
	}
	if from == hopRelay { // the sender has no direct route
		r.probeAll()
	}
	reply, err := r.call(ctx, h, method, args, traits)
	var unreachable *unreachableError
	if from == 0 && errors.As(err, &unreachable) {
		err = f.viaRelay(ctx, r, err, func(relay *remoteDC) error {
			relayed := h
			relayed.Hops = hopRelay
			var err error
			reply, err = relay.call(ctx, relayed, method, args, traits)
			return err
		})
	}
	return reply, f.explainDenial(err, token, h)
}

// explainDenial annotates a permission error if the request's local token was not forwarded.
func (f *Federation) explainDenial(err error, original string, sent rpc.Header) error {
	if sent.Token == original || rpc.CodeOf(err) != rpc.PermissionDenied {
		return err
	}
	if sent.Token != "" && errors.Is(err, acl.ErrNotFound) { // the caller's own token is valid
		return missingDNSToken(sent.Datacenter)
	}
	return rpc.Errorf(rpc.PermissionDenied, "%s (the token is local to datacenter %q and was not forwarded)", err, f.cfg.Datacenter)
}

// viaRelay tries up to two relays. If neither has a route, it returns the direct error.
func (f *Federation) viaRelay(ctx context.Context, to *remoteDC, direct error, try func(relay *remoteDC) error) error {
	for range 2 {
		relay := to.findRelay().wait(ctx)
		if relay == nil {
			break
		}
		err := try(relay)
		if !isNoRoute(err) {
			return err
		}
		to.dropRelay(relay)
	}
	return direct
}

// relayCandidates returns the local datacenter, for its other servers, and the nearest remote ones that run Lictor.
func (f *Federation) relayCandidates(to *remoteDC) []*remoteDC {
	var relays []*remoteDC
	for _, name := range f.DatacenterNames() {
		f.mu.Lock()
		relay := f.remotes[name]
		f.mu.Unlock()
		if relay != nil && relay != to && !relay.circuitOpen.Load() && !relay.servers.RunsConsul() && len(relays) < maxRelays {
			relays = append(relays, relay)
		}
	}
	return relays
}

// Fetch implements view.Source.
func (f *Federation) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return nil, err
	}
	reply, err := f.Call(ctx, q.Header, router.FetchMethod, args, rpc.Traits{Idempotent: true})
	if err != nil {
		return nil, err
	}
	p := new(view.Response)
	return p, rpc.Decode(reply, p)
}

// Subscribe implements view.Source.
func (f *Federation) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return err
	}
	return f.Stream(ctx, q.Header, router.FollowMethod, args, func(body []byte) error {
		p := new(view.Response)
		if err := rpc.Decode(body, p); err != nil {
			return err
		}
		return deliver(p)
	})
}

// errDirectRestored ends a relayed stream so that the subscriber reconnects directly.
var errDirectRestored = rpc.Errorf(rpc.Unreachable, "relayed stream closed: the datacenter is directly reachable again")

// Stream delivers a stream from another datacenter. It uses a relay only while there is no direct route.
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
	var unreachable *unreachableError
	if from == 0 && errors.As(err, &unreachable) {
		recovered := r.recovered()
		err = f.viaRelay(ctx, r, err, func(relay *remoteDC) error {
			ctx, end := context.WithCancelCause(ctx)
			defer end(nil)
			go func() {
				select {
				case <-recovered:
					end(errDirectRestored)
				case <-ctx.Done():
				}
			}()
			relayed := h
			relayed.Hops = hopRelay
			err := relay.stream(ctx, relayed, method, args, deliver)
			if errors.Is(context.Cause(ctx), errDirectRestored) {
				return errDirectRestored
			}
			return err
		})
	}
	return f.explainDenial(err, token, h)
}

// SaveSnapshot requests a snapshot from another datacenter.
func (f *Federation) SaveSnapshot(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	return f.transfer(ctx, h, func(r *router.Router, choose func() (rpc.Target, bool), h rpc.Header) error {
		return r.SaveSnapshot(ctx, choose, h, opts, w, before)
	})
}

// RestoreSnapshot restores a snapshot in another datacenter.
func (f *Federation) RestoreSnapshot(ctx context.Context, h rpc.Header, snapshot io.Reader, report io.Writer) error {
	return f.transfer(ctx, h, func(r *router.Router, choose func() (rpc.Target, bool), h rpc.Header) error {
		return r.RestoreSnapshot(ctx, choose, h, snapshot, report)
	})
}

// transfer runs a snapshot transfer, through a relay if there is no direct route.
func (f *Federation) transfer(ctx context.Context, h rpc.Header, do func(r *router.Router, choose func() (rpc.Target, bool), h rpc.Header) error) error {
	from, token := h.Hops, h.Token
	r, err := f.find(ctx, &h)
	if err != nil {
		return err
	}
	via := func(relay *remoteDC, h rpc.Header) error {
		return relay.transfer(func(choose func() (rpc.Target, bool)) error { return do(relay.route, choose, h) })
	}
	err = via(r, h)
	var unreachable *unreachableError
	if from != 0 || !errors.As(err, &unreachable) {
		return f.explainDenial(err, token, h)
	}
	relay := r.findRelay().wait(ctx)
	if relay == nil {
		return err
	}
	h.Hops = hopRelay
	err = via(relay, h)
	if isNoRoute(err) {
		r.dropRelay(relay) // the stream cannot be replayed, so do not try another relay
	}
	return f.explainDenial(err, token, h)
}
