package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/httprule"
)

// A chain is a service's discovery chain, with its router and splitters compiled.
type chain struct {
	Protocol, StartNode string
	EnvoyExtensions     []extension
	Targets             map[string]target
	Nodes               map[string]discoverychain.Node

	rules    []*rule // the last one matches every request
	warnings []string
}

// A rule is one route of a service-router.
type rule struct {
	match                       *httprule.Match
	prefixRewrite               string
	requestTimeout, idleTimeout time.Duration
	retry                       forward.RetryPolicy
	headerChanges
	splits []split
	err    error // why matching requests fail
}

// A split receives a share of a rule's requests or connections.
type split struct {
	weight         float64
	node           string // a resolver node of the chain
	requestTimeout time.Duration
	loadBalancer   *configentry.LoadBalancer
	headerChanges
}

type headerChanges struct{ requestHeaders, responseHeaders *httprule.HeaderChanges }

func (h *headerChanges) compile(request, response *configentry.HeaderChanges) error {
	var requestErr, responseErr error
	h.requestHeaders, requestErr = httprule.CompileHeaderChanges(request)
	h.responseHeaders, responseErr = httprule.CompileHeaderChanges(response)
	return cmp.Or(requestErr, responseErr)
}

type chainResponse struct{ Chain chain }

func chainQuery(service, datacenter string) query[chainResponse] {
	return query[chainResponse]{
		path: "/v1/discovery-chain/" + service, params: url.Values{"compile-dc": {datacenter}},
		prepare: func(_ context.Context, response *chainResponse) error { return response.Chain.compile(service) },
	}
}

// compile treats invalid routes as Envoy's configuration does: one that cannot be matched is left out, and one that
// cannot be carried out fails its requests.
func (c *chain) compile(service string) error {
	routes := c.Nodes[c.StartNode].Routes
	if len(routes) == 0 {
		routes = []*discoverychain.Route{{NextNode: c.StartNode}}
	}
	for i, route := range routes {
		definition := configentry.OrZero(route.Definition)
		match, err := httprule.CompileMatch(configentry.OrZero(definition.Match).HTTP)
		if err != nil {
			c.warnings = append(c.warnings, fmt.Sprintf("ignoring route %d of %s: %v", i, service, err))
			continue
		}
		r := c.compileRule(match, configentry.OrZero(definition.Destination), route.NextNode)
		if r.err != nil {
			r.err = fmt.Errorf("route %d of %s is invalid: %w", i, service, r.err)
			c.warnings = append(c.warnings, "failing requests: "+r.err.Error())
		}
		c.rules = append(c.rules, r)
	}
	if len(c.rules) == 0 {
		return errors.New("the discovery chain has no default route")
	}
	return nil
}

func (c *chain) compileRule(match *httprule.Match, d configentry.RouteDestination, next string) *rule {
	r := &rule{
		match: match, prefixRewrite: d.PrefixRewrite, retry: forward.NewRetryPolicy(&d),
		requestTimeout: time.Duration(d.RequestTimeout), idleTimeout: time.Duration(d.IdleTimeout),
	}
	r.err = cmp.Or(r.compile(d.RequestHeaders, d.ResponseHeaders), forward.CheckPath(cmp.Or(d.PrefixRewrite, "/")))
	for _, s := range c.Nodes[next].Splits {
		if s.Weight > 0 {
			part, definition := c.splitTo(s.NextNode, float64(s.Weight)), configentry.OrZero(s.Definition)
			r.err = cmp.Or(r.err, part.compile(definition.RequestHeaders, definition.ResponseHeaders))
			r.splits = append(r.splits, part)
		}
	}
	if len(r.splits) == 0 {
		r.splits = []split{c.splitTo(next, 1)}
	}
	return r
}

func (c *chain) splitTo(name string, weight float64) split {
	node := c.Nodes[name]
	return split{weight: weight, node: name, loadBalancer: node.LoadBalancer, requestTimeout: time.Duration(configentry.OrZero(node.Resolver).RequestTimeout)}
}

func (r *rule) pickSplit() *split {
	return &r.splits[pickWeighted(r.splits, func(s split) float64 { return s.weight })]
}
