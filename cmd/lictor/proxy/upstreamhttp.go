package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"lictor/cmd/lictor/proxy/balance"
	"lictor/cmd/lictor/proxy/forward"
)

// An outboundHTTP serves the requests of one connection from the local service to an upstream.
type outboundHTTP struct {
	*connection
	source, upstream string
}

// Begin implements forward.Handler.
func (h *outboundHTTP) Begin(x *forward.Exchange) {
	x.Record.Source, x.Record.Upstream = h.source, h.upstream
}

// Serve routes a request by the current snapshot. If its part of the route is still loading, it waits for a newer one.
func (h *outboundHTTP) Serve(x *forward.Exchange) error {
	for s := h.proxy.current.Load(); ; s = h.proxy.current.Load() {
		r := s.upstreams[h.listener.addr]
		if r == nil {
			x.CloseConnection = true
			return forward.Unavailable(errUpstreamRemoved)
		}
		h.describe(x, s, r)
		rule, split, err := r.choose(&x.Request)
		if err == nil {
			return h.forward(x, r, rule, split)
		}
		if !errors.Is(err, errLoading) || !s.awaitReplacement(x.Context(), x.Record.Start.Add(defaultConnectTimeout)) {
			return cmp.Or(x.Err(), forward.Unavailable(err))
		}
	}
}

// describe follows a listener that has changed since the connection was accepted.
func (h *outboundHTTP) describe(x *forward.Exchange, s *snapshot, r *route) {
	x.Record.Source, x.Record.Upstream = s.settings.DestinationServiceName, r.DestinationName
	x.CloseConnection = r.err == nil && !isHTTP(r.protocol)
}

func (h *outboundHTTP) forward(x *forward.Exchange, r *route, rule *rule, split *split) error {
	instances := &attempts{handler: h, exchange: x, node: split.node, targets: r.targets[split.node]}
	defer instances.end()
	var cookies []*http.Cookie
	instances.key, cookies = balance.HashRequest(split.loadBalancer, &x.Request, x.Record.Client)
	if rule.prefixRewrite != "" {
		x.Path = rule.match.Rewrite(x.Path, rule.prefixRewrite)
	}
	// As in Envoy, a route's changes come after those of its split.
	split.requestHeaders.Apply(x.Header)
	rule.requestHeaders.Apply(x.Header)
	return x.Forward(forward.Route{
		Protocol: r.protocol, Limiter: r.limiter, Retry: rule.retry,
		RequestTimeout: cmp.Or(rule.requestTimeout, split.requestTimeout), IdleTimeout: rule.idleTimeout,
		ChangeResponse: func(header http.Header) {
			split.responseHeaders.Apply(header)
			rule.responseHeaders.Apply(header)
			for _, cookie := range cookies {
				header.Add("Set-Cookie", cookie.String())
			}
		},
	}, instances)
}

// attempts chooses the instances for one request: from the first target that has a reachable one, and for a retry
// another one if there is any.
type attempts struct {
	handler  *outboundHTTP
	exchange *forward.Exchange
	node     string
	targets  []*target
	key      balance.Key

	current     *balance.Instance
	tried       []*balance.Instance
	unreachable []*balance.Instance // since the last retry
}

// Next implements forward.Instances.
func (a *attempts) Next(first bool) (*forward.Pool, error) {
	if a.current != nil {
		a.tried, a.unreachable = append(a.tried, a.current), append(a.unreachable, a.current)
	}
	if first {
		a.unreachable = nil
	}
	a.end()
	// An instance may have left while the request waited.
	if r := a.handler.proxy.current.Load().upstreams[a.handler.listener.addr]; r != nil && r.loaded(a.node) {
		a.targets = r.targets[a.node]
	}
	for _, includeEjected := range []bool{false, true} {
		for _, t := range a.targets {
			if errors.Is(t.err, errLoading) {
				break
			}
			if a.current = a.pick(t, includeEjected); a.current != nil {
				a.current.Begin()
				record := &a.exchange.Record
				record.Service, record.Subset, record.Datacenter = t.Service, t.ServiceSubset, t.Datacenter
				return t.pools[a.current.Address], nil
			}
		}
	}
	var errs []error
	for _, t := range a.targets {
		errs = append(errs, t.describe(cmp.Or(t.err, errors.New("no instance is reachable"))))
	}
	return nil, errors.Join(errs...)
}

func (a *attempts) pick(t *target, includeEjected bool) *balance.Instance {
	failures := 0
	for _, instance := range a.unreachable {
		if t.pools[instance.Address] != nil {
			failures++
		}
	}
	if t.err != nil || failures >= attemptsPerTarget {
		return nil
	}
	if instance := t.balancer.Pick(a.key, a.tried, includeEjected); instance != nil || slices.Equal(a.tried, a.unreachable) {
		return instance
	}
	return t.balancer.Pick(a.key, a.unreachable, includeEjected)
}

// Report implements forward.Instances.
func (a *attempts) Report(failed bool) {
	if a.current.Report(failed) {
		a.handler.proxy.Log.Warn("ejected an instance after consecutive failures", "upstream", a.exchange.Record.Upstream, "address", a.current.Address)
	}
}

func (a *attempts) end() {
	if a.current != nil {
		a.current.End()
		a.current = nil
	}
}

func (t *target) describe(err error) error {
	return fmt.Errorf("%s in %s: %w", t.Service, cmp.Or(t.Peer, t.Datacenter), err)
}
