package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"lictor/internal/mesh/configentry"
)

var errPeer = errors.New("the built-in proxy cannot call services of cluster peers: use Envoy")

// A resolver builds the route of one upstream.
type resolver struct {
	watches  *watchSet
	retainer retainer
	snapshot *snapshot
	upstream *Upstream
	listener address
}

func (r resolver) route() *route {
	result := &route{Upstream: r.upstream, protocol: r.upstream.Config.Protocol, targets: map[string][]*target{}, err: r.checkSupported()}
	switch {
	case result.err != nil:
		r.snapshot.warnf("refusing connections to upstream %s: %v", r.upstream.DestinationName, result.err)
	case r.upstream.DestinationType == PreparedQuery:
		result.err = r.fromPreparedQuery(result)
	default:
		result.err = r.fromChain(result)
	}
	return result
}

func (r resolver) checkSupported() error {
	switch u := r.upstream; {
	case u.DestinationPeer != "":
		return errPeer
	case u.Config.EnvoyListenerJSON != "":
		return needsEnvoy("envoy_listener_json")
	case u.Config.EnvoyClusterJSON != "":
		return needsEnvoy("envoy_cluster_json")
	}
	return cmp.Or(checkExtensions(r.snapshot.settings.EnvoyExtensions, "outbound"),
		r.upstream.Config.mistyped.require("envoy_listener_json", "envoy_cluster_json"))
}

func (r resolver) fromPreparedQuery(into *route) error {
	type execution struct {
		Service, Datacenter string
		Nodes               []instance
	}
	result, err := query[execution]{path: "/v1/query/" + r.upstream.DestinationName + "/execute", poll: true, optional: true,
		params: url.Values{"connect": {"true"}, "dc": {r.upstream.Datacenter}}}.latest(r.watches)
	switch {
	case err != nil:
		return err
	case result.Service == "":
		return errors.New("prepared query not found")
	case len(result.Nodes) > 0 && result.Nodes[0].Service.PeerName != "":
		return errPeer
	}
	t := &target{Service: result.Service, Datacenter: result.Datacenter,
		SNI: result.Service + ".default." + result.Datacenter + ".internal." + r.snapshot.credentials.roots.TrustDomain}
	var endpoints []endpoint
	for _, i := range result.Nodes { // the query has applied its own health rules
		endpoints = append(endpoints, endpoint{i.address(false), 1})
	}
	t.endpoints, t.err = r.viaGateways(t, endpoints)
	into.rules = []*rule{{splits: []split{{weight: 1}}}}
	r.addTarget(into, &into.rules[0].splits[0], t.SNI, t)
	return nil
}

func (r resolver) fromChain(into *route) error {
	response, err := chainQuery(r.upstream.DestinationName, r.upstream.Datacenter).latest(r.watches)
	if err != nil {
		return err
	}
	c := &response.Chain
	into.protocol, into.rules = cmp.Or(into.protocol, c.Protocol), c.rules
	if isHTTP(into.protocol) {
		r.snapshot.warnings = append(r.snapshot.warnings, c.warnings...)
	} else if len(c.rules) > 1 {
		r.snapshot.warnf("using only the default route of %s: the upstream's protocol is %s", r.upstream.DestinationName, into.protocol)
		into.rules = []*rule{into.defaultRule()}
	}
	for _, rule := range into.rules {
		for _, split := range rule.splits {
			if into.targets[split.node] == nil {
				r.addNode(into, &split, c)
			}
		}
	}
	return nil
}

// addNode resolves the primary and failover targets of a split.
func (r resolver) addNode(into *route, s *split, c *chain) {
	node := configentry.OrZero(c.Nodes[s.node].Resolver)
	for _, id := range append([]string{node.Target}, configentry.OrZero(node.Failover).Targets...) {
		t := c.Targets[id]
		t.endpoints, t.err = r.endpoints(&t)
		r.addTarget(into, s, id, &t)
	}
}

// addTarget prepares for HTTP under any protocol, since a connection that speaks it may outlast a change to TCP.
func (r resolver) addTarget(into *route, s *split, id string, t *target) {
	config := &r.upstream.Config
	t.pools = r.retainer.targetPools(t, r.snapshot.credentials, config.connectTimeout(t))
	t.balancer = r.retainer.balancer(balancerKey{r.listener, s.node, id}, t, s.loadBalancer, config.PassiveHealthCheck)
	t.limiter = r.retainer.limiter(limiterKey{r.listener, id, config.limits()})
	into.targets[s.node] = append(into.targets[s.node], t)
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
			t.behind = endpoints
			endpoints, err = r.gateways(local, false)
		case "remote":
			t.behind = endpoints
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
