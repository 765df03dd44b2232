package resources

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
)

// addRoutes adds a route configuration for RDS.
func (g *generator) addRoutes(name string, hosts ...*routev3.VirtualHost) {
	config := &routev3.RouteConfiguration{Name: name, VirtualHosts: g.validHosts(hosts)}
	if g.snap.Mesh.ValidateClusters {
		config.ValidateClusters = wrapperspb.Bool(true)
	}
	g.set.Routes = append(g.set.Routes, config)
}

func wildcardHost(name string, routes ...*routev3.Route) *routev3.VirtualHost {
	return &routev3.VirtualHost{Name: name, Domains: []string{"*"}, Routes: routes}
}

// routeTo returns a route that sends all requests to a cluster.
func routeTo(cluster string) *routev3.Route {
	return catchAllRoute(&routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: cluster}})
}

func catchAllRoute(action *routev3.RouteAction) *routev3.Route {
	return &routev3.Route{Match: routeMatch(nil), Action: &routev3.Route_Route{Route: action}}
}

// chainRoutes returns the HTTP routes of a discovery chain. The last one matches all requests.
func (g *generator) chainRoutes(chain *discoverychain.Chain) []*routev3.Route {
	start := chain.Nodes[chain.StartNode]
	if len(start.Routes) == 0 {
		return []*routev3.Route{g.nodeRoute(chain, start)}
	}
	var routes []*routev3.Route
	for _, r := range start.Routes {
		route := g.nodeRoute(chain, chain.Nodes[r.NextNode])
		route.Match = routeMatch(configentry.OrZero(r.Definition.Match).HTTP)
		applyDestination(route, r.Definition.Destination)
		routes = append(routes, route)
	}
	return routes
}

// nodeRoute returns a route that sends all requests to a resolver or splitter node.
func (g *generator) nodeRoute(chain *discoverychain.Chain, node *discoverychain.Node) *routev3.Route {
	action := &routev3.RouteAction{HashPolicy: hashPolicies(node.LoadBalancer)}
	if node.Resolver != nil {
		action.ClusterSpecifier = &routev3.RouteAction_Cluster{Cluster: g.resolverCluster(chain, node)}
		action.Timeout = optionalTimeout(node.Resolver.RequestTimeout)
		return catchAllRoute(action)
	}
	weighted := &routev3.WeightedCluster{}
	for _, split := range node.Splits {
		c := &routev3.WeightedCluster_ClusterWeight{
			Name:   g.resolverCluster(chain, chain.Nodes[split.NextNode]),
			Weight: wrapperspb.UInt32(uint32(math.Round(float64(split.Weight) * 100))),
		}
		c.RequestHeadersToAdd, c.RequestHeadersToRemove = headerChanges(configentry.OrZero(split.Definition).RequestHeaders)
		c.ResponseHeadersToAdd, c.ResponseHeadersToRemove = headerChanges(configentry.OrZero(split.Definition).ResponseHeaders)
		weighted.Clusters = append(weighted.Clusters, c)
	}
	action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: weighted}
	return catchAllRoute(action)
}

// applyDestination sets a route's rewrite, timeouts, retries and header changes.
func applyDestination(route *routev3.Route, d *configentry.RouteDestination) {
	if d == nil {
		return
	}
	action := route.GetRoute()
	action.PrefixRewrite = d.PrefixRewrite
	action.Timeout = cmp.Or(optionalTimeout(d.RequestTimeout), action.Timeout)
	action.IdleTimeout = optionalTimeout(d.IdleTimeout)
	action.RetryPolicy = retryPolicy(d)
	route.RequestHeadersToAdd, route.RequestHeadersToRemove = headerChanges(d.RequestHeaders)
	route.ResponseHeadersToAdd, route.ResponseHeadersToRemove = headerChanges(d.ResponseHeaders)
}

func retryPolicy(d *configentry.RouteDestination) *routev3.RetryPolicy {
	on := slices.Clone(d.RetryOn)
	if d.RetryOnConnectFailure && !slices.Contains(on, "connect-failure") {
		on = append(on, "connect-failure")
	}
	if len(d.RetryOnStatusCodes) > 0 {
		on = append(on, "retriable-status-codes")
	}
	if len(on) == 0 && d.NumRetries == 0 {
		return nil
	}
	return &routev3.RetryPolicy{RetryOn: strings.Join(on, ","), NumRetries: positiveUint32(d.NumRetries), RetriableStatusCodes: d.RetryOnStatusCodes}
}

func headerChanges(h *configentry.HeaderChanges) (add []*corev3.HeaderValueOption, remove []string) {
	if h == nil {
		return nil, nil
	}
	collect := func(headers map[string]string, action corev3.HeaderValueOption_HeaderAppendAction) {
		for _, key := range slices.Sorted(maps.Keys(headers)) {
			add = append(add, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: key, Value: headers[key]}, AppendAction: action})
		}
	}
	collect(h.Add, corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD)
	collect(h.Set, corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD)
	return add, slices.Clone(h.Remove)
}

func hashPolicies(lb *configentry.LoadBalancer) (all []*routev3.RouteAction_HashPolicy) {
	for _, h := range configentry.OrZero(lb).HashPolicies {
		policy := &routev3.RouteAction_HashPolicy{Terminal: h.Terminal}
		switch {
		case h.SourceIP:
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_ConnectionProperties_{
				ConnectionProperties: &routev3.RouteAction_HashPolicy_ConnectionProperties{SourceIp: true},
			}
		case h.Field == "header":
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_Header_{Header: &routev3.RouteAction_HashPolicy_Header{HeaderName: h.FieldValue}}
		case h.Field == "query_parameter":
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_QueryParameter_{
				QueryParameter: &routev3.RouteAction_HashPolicy_QueryParameter{Name: h.FieldValue},
			}
		case h.Field == "cookie":
			config := configentry.OrZero(h.CookieConfig)
			cookie := &routev3.RouteAction_HashPolicy_Cookie{Name: h.FieldValue, Path: config.Path, Ttl: optionalTimeout(config.TTL)}
			if config.Session {
				cookie.Ttl = durationpb.New(0)
			}
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_Cookie_{Cookie: cookie}
		default:
			continue
		}
		all = append(all, policy)
	}
	return all
}
