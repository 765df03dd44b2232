package extension

import (
	"fmt"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"lictor/catalog"
)

// A Proxy is what extensions see of one proxy.
type Proxy struct {
	Resources        []*Resource
	Extensions       []catalog.EnvoyExtension // all that are configured, whether or not they can be applied
	UpstreamClusters map[string]string        // the default cluster of each upstream service
	// DenyPlaintext closes the chain of permissive mutual TLS, for an extension that controls access but cannot be inserted there.
	DenyPlaintext func(chain *listenerv3.FilterChain, cause error)

	// Apply adds to these.
	Clusters    []*clusterv3.Cluster // new ones
	Changed     []proto.Message      // resources and new clusters
	Authorizers []string             // the clusters that ext-authz filters call
}

// A Resource is a listener, cluster, endpoint list or route configuration.
type Resource struct {
	Message           proto.Message
	Inbound, Outbound bool
	Services          []string // the upstreams that it serves
}

func (r *Resource) carries(inbound bool) bool {
	return (inbound && r.Inbound) || (!inbound && r.Outbound)
}

// editChains calls edit once for each filter chain of a direction. The listeners of a gateway share theirs.
func (p *Proxy) editChains(inbound bool, edit func(*listenerv3.FilterChain) (changed bool, err error)) error {
	edited := map[*listenerv3.FilterChain]bool{}
	for _, r := range p.Resources {
		l, ok := r.Message.(*listenerv3.Listener)
		if !ok || !r.carries(inbound) {
			continue
		}
		changed := false
		for _, chain := range append(slices.Clip(l.FilterChains), l.DefaultFilterChain) {
			if _, done := edited[chain]; !done && chain != nil {
				var err error
				if edited[chain], err = edit(chain); err != nil {
					return fmt.Errorf("listener %q: %w", l.Name, err)
				}
			}
			changed = changed || edited[chain]
		}
		if changed {
			p.Changed = append(p.Changed, l)
		}
	}
	return nil
}

// insertHTTP adds a filter to the connection manager of a chain, and reports whether there is one.
func insertHTTP(chain *listenerv3.FilterChain, at insertOptions, name string, config proto.Message) (isHTTP bool, err error) {
	for i, filter := range chain.Filters {
		m := &hcmv3.HttpConnectionManager{}
		if filter.GetTypedConfig().UnmarshalTo(m) != nil {
			continue
		}
		added := &hcmv3.HttpFilter{Name: name, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: pack(config)}}
		m.HttpFilters, err = insert(m.HttpFilters, at, added)
		for _, upgrade := range m.UpgradeConfigs {
			if len(upgrade.Filters) > 0 && err == nil { // these replace HttpFilters
				upgrade.Filters, err = insert(upgrade.Filters, at, added)
			}
		}
		chain.Filters = slices.Clone(chain.Filters)
		chain.Filters[i] = &listenerv3.Filter{Name: filter.Name, ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: pack(m)}}
		return true, err
	}
	return false, nil
}

// pack encodes deterministically, since Envoy drains a listener whose bytes change. A failure yields a type that validation refuses.
func pack(m proto.Message) *anypb.Any {
	packed := new(anypb.Any)
	if err := anypb.MarshalFrom(packed, m, proto.MarshalOptions{Deterministic: true}); err != nil {
		return &anypb.Any{TypeUrl: fmt.Sprintf("failed to encode %s: %v", proto.MessageName(m), err)}
	}
	return packed
}
