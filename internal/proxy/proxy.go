// Package proxy is the built-in service mesh proxy: a TCP and HTTP proxy with mutual TLS, configured through an agent's HTTP API.
//
// One goroutine turns the results of blocking queries into an immutable snapshot. Connections and requests read only the
// current snapshot and never call the agent.
package proxy

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/observe"
)

// Config configures a proxy. Set either ProxyID or Static.
type Config struct {
	Client       *apiclient.Client
	TokenFile    string // the source of Client's token, which is read again while the proxy runs; may be empty
	Log          *slog.Logger
	ProxyID      string        // the registration to watch on the local agent
	Static       *Service      // a fixed configuration
	Register     bool          // register Static with the agent while the proxy is listening
	DrainTimeout time.Duration // how long open connections may continue after a stop
	Observe      observe.Options
}

type proxy struct {
	Config
	current          atomic.Pointer[snapshot]
	inbound          accessList
	observer         *observe.Observer
	public, upstream listenerGroup
	dialer           socket.Dialer

	// Only the goroutine of Run uses these.
	watches   *watchSet
	listeners map[address]*listener
	warned    map[string]bool
}

// Run serves until ctx ends, then drains connections. It opens no port before it has loaded certificates and
// intentions, and fails only if it cannot open the listeners of its first configuration.
func Run(ctx context.Context, config Config) error {
	observer, err := observe.New(config.Observe, config.Log)
	if err != nil {
		return err
	}
	defer observer.Close()
	serving, abort := context.WithCancel(context.WithoutCancel(ctx))
	p := &proxy{Config: config, watches: newWatchSet(serving, config.Client, config.Log), listeners: map[address]*listener{}}
	p.observer = observer
	observer.ReportOutdated(p.watches.outdated.longest)
	p.public.http, p.upstream.http = forward.NewServer(serving, config.Log), forward.NewServer(serving, config.Log)
	p.upstream.http.ShareLimits(p.public.http)
	ctx, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer func() {
		stop()
		abort()
		for _, g := range []*listenerGroup{&p.public, &p.upstream} {
			p.closeListeners(g)
			g.http.Close()
		}
		p.public.connections.Wait()
		p.upstream.connections.Wait()
		configentry.OrZero(p.current.Load()).retained.retireUnused(retained{})
		p.watches.running.Wait()
		background.Wait()
	}()
	background.Go(func() { p.watchTokenFile(serving) })
	register := sync.OnceFunc(func() { background.Go(func() { p.stayRegistered(ctx) }) })
	var start startup
	for s := p.refresh(); ; {
		var rebind <-chan time.Time
		if s != nil {
			delay, err := p.listen(serving, s, &start)
			if err != nil {
				return err
			}
			if delay > 0 {
				rebind = time.After(delay)
			}
			if p.Register {
				register()
			}
		}
		select {
		case <-p.watches.changed:
			s = p.refresh()
		case <-rebind:
		case <-ctx.Done():
			p.drain()
			return nil
		}
	}
}

// refresh publishes a new snapshot if all required inputs have loaded, and returns the current one, which may be nil.
func (p *proxy) refresh() *snapshot {
	s := p.buildSnapshot()
	p.watches.stopUnused()
	if s == nil {
		// The previous snapshot's intentions, if any, belong to another service and are no longer watched.
		p.inbound.setPolicy(policy{})
		return p.current.Load()
	}
	if old := p.current.Swap(s); old != nil {
		close(old.replaced)
		old.retained.retireUnused(s.retained)
	}
	p.inbound.setPolicy(s.policy)
	p.observer.Configure(s.observe)
	warned := map[string]bool{}
	for _, warning := range s.warnings {
		if !p.warned[warning] && !warned[warning] {
			p.Log.Warn(warning)
		}
		warned[warning] = true
	}
	p.warned = warned
	return s
}
