package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
)

var errPeer = errors.New("mesh traffic to cluster peers is not supported")

// A route says where the connections of one upstream go.
type route struct {
	*Upstream
	splits []split
	err    error // why there are no splits
}

// A split receives a share of an upstream's connections.
type split struct {
	weight  float64
	targets []*target // in failover order
}

// A target is a set of instances with one identity. The exported fields come from the discovery chain.
type target struct {
	Service, Datacenter, Peer, SNI string
	ConnectTimeout                 duration
	MeshGateway                    gatewayMode
	External                       bool
	Subset                         struct {
		Filter      string
		OnlyPassing bool
	}

	endpoints []endpoint
	err       error // why there are no endpoints
}

type duration struct{ time.Duration }

// UnmarshalText parses a duration such as "5s".
func (d *duration) UnmarshalText(text []byte) (err error) {
	d.Duration, err = time.ParseDuration(string(text))
	return err
}

type chain struct {
	StartNode       string
	EnvoyExtensions []extension
	Targets         map[string]target
	Nodes           map[string]struct {
		Routes, Splits []struct {
			Weight   float64
			NextNode string
		}
		Resolver struct {
			Target   string
			Failover struct{ Targets []string }
		}
	}
}

func chainQuery(service, datacenter string) query[struct{ Chain chain }] {
	return query[struct{ Chain chain }]{path: "/v1/discovery-chain/" + service, params: url.Values{"compile-dc": {datacenter}}}
}

// A resolver builds the route of one upstream.
type resolver struct {
	watches  *watchSet
	snapshot *snapshot
	upstream *Upstream
}

func (r resolver) route() *route {
	result := &route{Upstream: r.upstream, err: r.checkSupported()}
	switch {
	case result.err != nil:
		r.snapshot.warnf("refusing connections to upstream %s: %v", r.upstream.DestinationName, result.err)
	case r.upstream.DestinationType == PreparedQuery:
		result.splits, result.err = r.fromPreparedQuery()
	default:
		result.splits, result.err = r.fromChain()
	}
	return result
}

func (r resolver) checkSupported() error {
	switch u := r.upstream; {
	case u.DestinationPeer != "":
		return errPeer
	case u.Config.EnvoyListener != "":
		return needsEnvoy("envoy_listener_json")
	case u.Config.EnvoyCluster != "":
		return needsEnvoy("envoy_cluster_json")
	}
	return cmp.Or(checkExtensions(r.snapshot.settings.EnvoyExtensions, "outbound"),
		r.upstream.Config.mistyped.require("envoy_listener_json", "envoy_cluster_json"))
}

func (r resolver) fromPreparedQuery() ([]split, error) {
	type execution struct {
		Service, Datacenter string
		Nodes               []instance
	}
	result, err := query[execution]{path: "/v1/query/" + r.upstream.DestinationName + "/execute", poll: true, optional: true,
		params: url.Values{"connect": {"true"}, "dc": {r.upstream.Datacenter}}}.latest(r.watches)
	switch {
	case err != nil:
		return nil, err
	case result.Service == "":
		return nil, errors.New("prepared query not found")
	case len(result.Nodes) > 0 && result.Nodes[0].Service.PeerName != "":
		return nil, errPeer
	}
	t := &target{Service: result.Service, Datacenter: result.Datacenter,
		SNI: result.Service + ".default." + result.Datacenter + ".internal." + r.snapshot.credentials.roots.TrustDomain}
	var endpoints []endpoint
	for _, i := range result.Nodes { // the query has applied its own health rules
		endpoints = append(endpoints, endpoint{i.address(false), 1})
	}
	t.endpoints, t.err = r.viaGateways(t, endpoints)
	return []split{{1, []*target{t}}}, nil
}

func (r resolver) fromChain() ([]split, error) {
	response, err := chainQuery(r.upstream.DestinationName, r.upstream.Datacenter).latest(r.watches)
	if err != nil {
		return nil, err
	}
	c, node := &response.Chain, response.Chain.StartNode
	if routes := c.Nodes[node].Routes; len(routes) > 0 {
		r.snapshot.warnf("the service-router of %s needs Envoy: using its default route", r.upstream.DestinationName)
		node = routes[len(routes)-1].NextNode
	}
	var splits []split
	for _, s := range c.Nodes[node].Splits {
		if s.Weight > 0 {
			splits = append(splits, split{s.Weight, r.targets(c, s.NextNode)})
		}
	}
	if len(splits) == 0 {
		splits = []split{{1, r.targets(c, node)}}
	}
	return splits, nil
}

// targets resolves the primary and failover targets of a resolver node.
func (r resolver) targets(c *chain, node string) (targets []*target) {
	n := c.Nodes[node].Resolver
	for _, id := range append([]string{n.Target}, n.Failover.Targets...) {
		t := c.Targets[id]
		t.endpoints, t.err = r.endpoints(&t)
		targets = append(targets, &t)
	}
	return targets
}

func (r resolver) endpoints(t *target) ([]endpoint, error) {
	if t.Peer != "" {
		return nil, errPeer
	}
	params := url.Values{"dc": {t.Datacenter}}
	if t.Subset.Filter != "" { // a terminating gateway selects the subset itself, by SNI
		params.Set("filter", `Service.Kind == "terminating-gateway" or (`+t.Subset.Filter+`)`)
	}
	instances, err := query[[]instance]{path: "/v1/health/connect/" + t.Service, params: params}.latest(r.watches)
	if err != nil {
		return nil, err
	}
	return r.viaGateways(t, healthyEndpoints(*instances, t.Subset.OnlyPassing, false))
}

// viaGateways replaces a target's endpoints with mesh gateways if its datacenter and gateway mode call for them.
func (r resolver) viaGateways(t *target, endpoints []endpoint) (_ []endpoint, err error) {
	healthy := len(endpoints) > 0
	if local := r.snapshot.credentials.id.datacenter; !t.External && !strings.EqualFold(t.Datacenter, local) {
		switch cmp.Or(r.upstream.MeshGateway.Mode, r.snapshot.settings.MeshGateway.Mode, t.MeshGateway.Mode) {
		case "local":
			endpoints, err = r.gateways(local, false)
		case "remote":
			endpoints, err = r.gateways(t.Datacenter, true)
		}
	}
	if !healthy {
		return nil, errors.New("no healthy instances, or the token cannot read them")
	}
	return endpoints, err
}

func (r resolver) gateways(datacenter string, wan bool) (endpoints []endpoint, err error) {
	names, err := query[map[string][]string]{path: "/v1/catalog/services",
		params: url.Values{"dc": {datacenter}, "filter": {`ServiceKind == "mesh-gateway"`}}}.latest(r.watches)
	if err != nil {
		return nil, err
	}
	for name := range *names {
		instances, readErr := query[[]instance]{path: "/v1/health/service/" + name,
			params: url.Values{"dc": {datacenter}, "filter": {`Service.Kind == "mesh-gateway"`}}}.latest(r.watches)
		if readErr != nil {
			err = readErr
			continue
		}
		endpoints = append(endpoints, healthyEndpoints(*instances, false, wan)...)
	}
	if len(endpoints) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("no healthy mesh gateway in %s", datacenter))
	}
	return endpoints, nil
}
