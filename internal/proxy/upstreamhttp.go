package proxy

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"lictor/internal/proxy/balance"
	"lictor/internal/proxy/forward"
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
		if x.LeavesHTTP() && r.hasRouter() { // it has loaded since the request arrived
			return forward.BadRequest(errRouted)
		}
		rule, split, err := r.choose(&x.Request)
		if err == nil {
			return h.forward(x, r, rule, split)
		}
		if !errors.Is(err, errLoading) || !s.awaitReplacement(x.Context(), x.Record.Start.Add(defaultConnectTimeout)) {
			return cmp.Or(x.Err(), forward.Unavailable(err))
		}
	}
}

// OtherProtocol implements forward.Handler. Another protocol passes unless a service-router applies.
func (h *outboundHTTP) OtherProtocol() forward.Relay {
	if r := h.proxy.current.Load().upstreams[h.listener.addr]; r == nil || r.hasRouter() {
		return nil
	}
	return func(ctx context.Context, received []byte) error {
		return h.relayUpstream(ctx, h.proxy.current.Load(), received)
	}
}

// describe follows a listener that has changed since the connection was accepted.
func (h *outboundHTTP) describe(x *forward.Exchange, s *snapshot, r *route) {
	x.Record.Source, x.Record.Upstream = s.settings.DestinationServiceName, r.DestinationName
	x.CloseConnection = r.err == nil && !isHTTP(r.protocol)
}

func (h *outboundHTTP) forward(x *forward.Exchange, r *route, rule *rule, split *split) error {
	instances := &attempts{handler: h, exchange: x, route: r, node: split.node}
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
		Protocol: r.protocol, Retry: rule.retry,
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
