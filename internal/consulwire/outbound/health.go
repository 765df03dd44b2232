package outbound

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"lictor/catalog"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

const (
	// missedChangeDelay is how long a blocking query gets to report a change by itself.
	missedChangeDelay = 250 * time.Millisecond
	// resubscribeInterval paces attempts after a subscription has failed.
	resubscribeInterval = time.Minute
	// probeNode is a node name whose checks are read only for the metadata of the reply.
	probeNode = "lictor-leader-probe"
)

var errEntriesUnreadable = errors.New("failed to list ingress-gateway entries")

// A healthFollower is one call of Follow for ServiceHealthQuery. It uses the first of these that applies:
//
//	ingress query                       blocking queries, and a watch of the ingress-gateway entries
//	server without streaming            blocking queries
//	subscription fails                  blocking queries, until a later subscription succeeds
//	events cannot produce the result    blocking queries, and a subscription that reports deregistrations
//	any other                           a subscription, whose events produce the result
//
// The watches exist because Consul's blocking query does not return for some changes that only remove instances.
type healthFollower struct {
	*Client
	header  rpc.Header
	request *view.Request
	args    catalog.ServiceHealth
	deliver func(*view.Response) error
}

func (f *healthFollower) run(ctx context.Context) error {
	if err := rpc.Decode(f.request.Args, &f.args); err != nil {
		return err
	}
	err := wire.ErrStreamingDisabled
	switch {
	case f.args.Imported && f.args.Peer == "": // always empty
	case f.args.Ingress:
		err = f.followWith(ctx, f.watchIngressEntries)
	case f.Subscriber != nil && f.has(consulversion.Subscriptions):
		err = f.followEvents(ctx)
	}
	if errors.Is(err, errInexact) {
		request := *f.request
		request.CachedVersion = view.Version{} // the caller may have received another since
		f.request = &request
		err = f.followWith(ctx, f.watchDeregistrations)
	}
	switch {
	case errors.Is(err, wire.ErrStreamingDisabled), errors.Is(err, errEntriesUnreadable):
		return f.followBlocking(ctx, f.header, f.request, f.deliver)
	case errors.Is(err, errSubscribeFailed): // if the request is at fault, the first read says why
		return f.followWith(ctx, f.awaitStreaming)
	}
	return err
}

func (f *healthFollower) staleCall() *call {
	return f.newCall(f.header, state.ReadOptions{Consistency: state.Stale})
}

// probe fails if the server has no leader or rejects the token. A subscription reports neither reliably.
func (f *healthFollower) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	_, meta, err := listNodeChecks(ctx, f.staleCall(), &catalog.NodeChecks{Node: probeNode})
	if err == nil && (!meta.KnownLeader || meta.LastContact > maxLastContact) {
		return state.ErrNoLeader
	}
	return err
}

// A watch reports 0 once it is established, and then the Raft index of each change that a blocking query may miss.
type watch func(ctx context.Context, report func(index uint64) error) error

// followWith uses blocking queries until the watch ends, or reports a change that they have missed.
func (f *healthFollower) followWith(ctx context.Context, w watch) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	changes := startFeed(ctx, w)
	defer changes.stop()
	if _, established := <-changes.values; !established {
		return changes.err
	}
	var delivered atomic.Uint64 // the index of the latest result
	go func() {                 // ends with ctx
		for index := range changes.values {
			if delivered.Load() >= index {
				continue
			}
			if retry.Sleep(ctx, missedChangeDelay) != nil || delivered.Load() < index {
				break
			}
		}
		cancel(errRestart)
	}()
	err := f.followBlocking(ctx, f.header, f.request, func(r *view.Response) error {
		delivered.Store(r.Index)
		return f.deliver(r)
	})
	if errors.Is(err, context.Canceled) {
		return context.Cause(ctx)
	}
	return err
}

func (f *healthFollower) watchDeregistrations(ctx context.Context, report func(uint64) error) error {
	events, err := f.subscribe(ctx, func(*HealthEvent) error { return nil })
	if err != nil {
		return err
	}
	defer events.stop()
	if err := report(0); err != nil {
		return err
	}
	for event := range events.values {
		if event.NewSnapshot {
			return errRestart
		}
		if !slices.ContainsFunc(event.Updates, func(u HealthUpdate) bool { return u.Deregister }) {
			continue
		}
		if err := report(event.Index); err != nil {
			return err
		}
	}
	return events.err
}

// watchIngressEntries exists because Consul does not stream ingress queries.
func (f *healthFollower) watchIngressEntries(ctx context.Context, report func(uint64) error) error {
	args, err := rpc.Append(nil, &configentry.List{Kind: configentry.IngressGateway})
	if err != nil {
		return err
	}
	var last *view.Response
	err = f.followBlocking(ctx, f.header, &view.Request{Query: configentry.ListQuery.Name, Args: args}, func(r *view.Response) error {
		previous := last
		last = r
		switch {
		case previous == nil:
			return report(0)
		case previous.Version.Server != r.Version.Server: // the content; entries of any kind move the index
			return report(r.Index)
		}
		return nil
	})
	return unlessDisconnected(err, errEntriesUnreadable)
}

// awaitStreaming ends once the server accepts a subscription.
func (f *healthFollower) awaitStreaming(ctx context.Context, report func(uint64) error) error {
	if err := report(0); err != nil {
		return err
	}
	for retry.Sleep(ctx, resubscribeInterval) == nil {
		events, err := f.subscribe(ctx, func(*HealthEvent) error { return nil })
		if err == nil {
			events.stop()
			return errRestart
		}
	}
	return ctx.Err()
}
