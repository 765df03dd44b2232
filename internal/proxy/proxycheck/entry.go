package proxycheck

import (
	"context"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/proxy"
)

// Entry reports the settings of a config entry, which has just been written, that built-in proxies cannot enforce. It sends no
// request unless the entry has routes, or a setting that some proxy could fail to enforce. If it cannot see all affected proxies, its findings
// are conditional.
func Entry(ctx context.Context, cluster Cluster, e *configentry.Entry) Report {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	content, err := e.Content()
	if err != nil {
		return Report{}
	}
	c := &checker{cluster: cluster}
	var possible []proxy.Problem
	switch content := content.(type) {
	case *configentry.Router, *configentry.Splitter:
		return c.checkRoutes(ctx, e.Name)
	case *configentry.Intentions:
		possible, err = c.checkIntentions(ctx, e.Name, content)
	case *configentry.ServiceSettings:
		possible, err = c.checkDefaults(ctx, e, content)
	case *configentry.ProxySettings:
		possible, err = c.checkDefaults(ctx, e, &configentry.ServiceSettings{})
	}
	incomplete := err != nil || cluster.Filtered() || c.report.Truncated
	if incomplete && len(c.report.Findings) == 0 {
		c.report.Truncated = false
		for _, problem := range possible {
			c.add(Finding{Problem: problem})
		}
		return c.report
	}
	c.report.Truncated = incomplete
	return c.report
}

// checkIntentions examines the sidecars of a destination, which may be "*". It returns the problems of a typical proxy.
func (c *checker) checkIntentions(ctx context.Context, destination string, content *configentry.Intentions) ([]proxy.Problem, error) {
	// The servers accept Permissions only for an HTTP service, but a registration can set another protocol.
	own := proxy.Rules{Protocol: "tcp", JWT: content.JWT}
	for _, s := range content.Sources {
		own.Intentions = append(own.Intentions, &configentry.Intention{
			SourceName: s.Name, SourcePeer: s.Peer, DestinationName: destination, Action: s.Action, Permissions: s.Permissions, JWT: content.JWT,
		})
	}
	settings := &proxy.Settings{DestinationServiceName: destination}
	if len(proxy.Unenforceable(settings, own)) == 0 {
		return nil, nil
	}
	own.Protocol = "http"
	typical := proxy.Unenforceable(settings, own)

	sidecars, err := c.sidecarsOf(ctx, destination)
	if err != nil {
		return typical, err
	}
	byService := map[string]proxy.Rules{destination: own}
	for _, s := range sidecars {
		rules, ok := byService[s.service()]
		if !ok { // the service's own intentions can hide those of a wildcard
			rules.Protocol = own.Protocol
			if err := c.readIntentions(ctx, s.service(), &rules); err != nil {
				return typical, err
			}
			byService[s.service()] = rules
		}
		p := catalog.Proxy{DestinationServiceName: s.service(), Config: map[string]any{"protocol": s.effective(s.ServiceProxy).Config["protocol"]}}
		if err := c.examine(ctx, s, p, rules); err != nil {
			return typical, err
		}
	}
	return typical, nil
}

// checkDefaults examines the sidecars that a proxy-defaults or service-defaults entry applies to. It returns the problems of a proxy
// that has all the upstreams of the entry.
func (c *checker) checkDefaults(ctx context.Context, e *configentry.Entry, content *configentry.ServiceSettings) ([]proxy.Problem, error) {
	service := e.Name
	if e.Kind == configentry.ProxyDefaults {
		service = everyService
	}
	rules := proxy.Rules{RateLimits: content.RateLimits}
	widest := catalog.Proxy{DestinationServiceName: service, Upstreams: []catalog.Upstream{{DestinationName: "(any)", LocalBindPort: 1}}}
	if content.UpstreamConfig != nil {
		for _, o := range content.UpstreamConfig.Overrides {
			if o != nil {
				widest.Upstreams = append(widest.Upstreams, catalog.Upstream{DestinationName: o.Name, DestinationPeer: o.Peer, LocalBindPort: 1})
			}
		}
	}
	possible, err := problems(withOnly(e, widest), rules)
	if err != nil || len(possible) == 0 {
		return nil, err
	}
	sidecars, err := c.sidecarsOf(ctx, service)
	if err != nil {
		return possible, err
	}
	for _, s := range sidecars {
		if err := c.examine(ctx, s, s.effective(withOnly(e, s.ServiceProxy)), rules); err != nil {
			return possible, err
		}
	}
	return possible, nil
}

// withOnly returns a proxy with the upstreams of p and the settings of e. The settings of p are dropped: in the catalog they still
// include the previous version of e.
func withOnly(e *configentry.Entry, p catalog.Proxy) catalog.Proxy {
	bare := catalog.Proxy{DestinationServiceName: p.DestinationServiceName}
	for _, u := range p.Upstreams {
		if u.DestinationPeer == "" { // an upstream in a peer is refused whatever e says
			u.Config = nil
			bare.Upstreams = append(bare.Upstreams, u)
		}
	}
	request, _ := serviceconfig.RequestFor(&catalog.Instance{Kind: catalog.ConnectProxy, Proxy: bare})
	return serviceconfig.Resolve(configentry.LookupOf(e), request).Merge(bare)
}
