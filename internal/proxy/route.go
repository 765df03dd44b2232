package proxy

import (
	"errors"
	"slices"

	"lictor/catalog"
	"lictor/internal/proxy/balance"
	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/httprule"
)

var (
	errUpstreamRemoved = errors.New("the upstream was removed")
	errRouted          = errors.New("a service-router applies, so the client must speak HTTP")
)

// A route says where the connections or requests of one upstream go.
type route struct {
	*Upstream
	protocol string
	rules    []*rule              // the last one is the default, and the only one for TCP
	targets  map[string][]*target // by the node of a split, in failover order
	err      error                // why there are no rules
}

// A target is a set of instances with one identity. The exported fields come from the discovery chain.
type target struct {
	Service, ServiceSubset, Datacenter, Peer, SNI string
	ConnectTimeout                                catalog.Duration
	MeshGateway                                   gatewayMode
	External                                      bool
	Subset                                        struct {
		Filter      string
		OnlyPassing bool
	}

	endpoints []endpoint // the instances, or the mesh gateways in front of them
	behind    []endpoint // the instances behind gateways
	err       error      // why there are no endpoints

	// For HTTP requests.
	balancer *balance.Balancer
	limiter  *forward.Limiter
	pools    map[string]*forward.Pool // by address
}

func isHTTP(protocol string) bool {
	return protocol == "http" || protocol == "http2" || protocol == "grpc"
}

func (r *route) defaultRule() *rule { return r.rules[len(r.rules)-1] }

func (r *route) hasRouter() bool { return len(r.rules) > 1 }

// choose returns the first rule that matches a request, and one of its splits.
func (r *route) choose(request *httprule.Request) (*rule, *split, error) {
	if r.err != nil {
		return nil, nil, r.err
	}
	matched := r.defaultRule()
	if at := slices.IndexFunc(r.rules[:len(r.rules)-1], func(rule *rule) bool { return rule.match.Matches(request) }); at >= 0 {
		matched = r.rules[at]
	}
	split := matched.pickSplit()
	if matched.err == nil && !r.loaded(split.node) {
		return nil, nil, errLoading
	}
	return matched, split, matched.err
}

// loaded reports whether it is known where a node's requests go first. They do not fail over past a target that is loading.
func (r *route) loaded(node string) bool {
	targets := r.targets[node]
	at := slices.IndexFunc(targets, func(t *target) bool { return t.err == nil || errors.Is(t.err, errLoading) })
	return len(targets) > 0 && (at < 0 || targets[at].err == nil)
}
