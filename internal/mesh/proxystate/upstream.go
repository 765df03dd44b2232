package proxystate

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// failoverPollInterval is how often a prepared query without local instances is run in its failover datacenters.
const failoverPollInterval = 10 * time.Second

// upstream reads the discovery chain and endpoints of an upstream. It returns nil if the chain is unavailable.
func (b *builder) upstream(u catalog.Upstream) *Upstream {
	datacenter := cmp.Or(u.Datacenter, b.Datacenter)
	if u.DestinationType == "prepared_query" {
		key := EndpointKey{Datacenter: datacenter, PreparedQuery: u.DestinationName}
		b.preparedQuery(key)
		return &Upstream{Upstream: u, Query: key}
	}
	config, _ := configentry.DecodeConfig[configentry.UpstreamConfig](u.Config) // package resources reports mistyped keys
	timeout := time.Duration(min(max(config.ConnectTimeoutMs, 0), math.MaxInt32)) * time.Millisecond
	if u.DestinationPeer != "" {
		return b.peerUpstream(u, timeout)
	}
	chain := query(b, discoverychain.Query, discoverychain.Request{
		Service: u.DestinationName, Datacenter: datacenter, Protocol: strings.ToLower(config.Protocol),
		MeshGateway:    cmp.Or(u.MeshGateway.Mode, b.meshGatewayOverride()),
		ConnectTimeout: catalog.Duration(timeout),
	}, fromJSON[struct{ Chain *discoverychain.Chain }]).optional().Chain
	if chain == nil {
		return nil
	}
	up := &Upstream{Upstream: u, Chain: chain, Targets: make(map[string]Target, len(chain.Targets))}
	for _, id := range slices.Sorted(maps.Keys(chain.Targets)) {
		if t := chain.Targets[id]; t.Peer != "" {
			b.addPeerTarget(up, t)
		} else {
			up.Targets[id] = b.target(t)
		}
	}
	return up
}

// meshGatewayOverride returns the proxy's mesh gateway mode, which overrides those of its upstreams. A gateway's must come from its
// registration or its own service-defaults. The discovery chain applies that of proxy-defaults to services without one.
func (b *builder) meshGatewayOverride() string {
	merged := b.Service.Proxy.MeshGateway.Mode
	if b.Service.Kind == catalog.ConnectProxy || merged == b.registered.Proxy.MeshGateway.Mode {
		return merged
	}
	return configentry.OrZero(entry[configentry.ServiceSettings](b, configentry.ServiceDefaults, b.Service.Service).optional()).MeshGateway.Mode
}

func (b *builder) target(t *discoverychain.Target) (target Target) {
	target.Instances = EndpointKey{Datacenter: t.Datacenter, Service: t.Service, Filter: t.Subset.Filter, Connect: true}
	b.endpoints(target.Instances)
	if mode := t.MeshGateway.Mode; t.Datacenter != b.Datacenter && (mode == "local" || mode == "remote") {
		target.Gateways = EndpointKey{Datacenter: t.Datacenter, MeshGateways: true}
		if mode == "local" {
			target.Gateways.Datacenter = b.Datacenter
		}
		b.endpoints(target.Gateways)
	}
	return target
}

// preparedQuery adds the result of a prepared query to Snapshot.Endpoints. Local instances are streamed; failover is polled.
func (b *builder) preparedQuery(key EndpointKey) {
	m := b.watch.manager
	args := preparedquery.Execute{Name: key.PreparedQuery, Agent: m.Node, Connect: true}
	source := sourceKey{name: preparedquery.ExecuteQuery.Name, datacenter: key.Datacenter, args: args}
	r := readWithToken[*preparedquery.Response](b, source, func(header rpc.Header) feed {
		return func(ctx context.Context, publish func(any)) error {
			err := preparedquery.Subscribe(ctx, m.Views, view.Options{Header: header}, args, func(r *preparedquery.Response) { publish(r) })
			return subscriptionError(m.Views, header, err)
		}
	})
	local := b.keepUnreadableIfEmpty(result[[]*catalog.Entry]{b, queryInstances(r.value), queryInstances(r.former), r.ok, r.err})
	if r.value == nil || !r.value.FailsOver || len(local.value) > 0 {
		b.setEndpoints(key, local)
		return
	}
	source.name = preparedquery.FailoverMethod.Name
	failover := b.keepUnreadableIfEmpty(readWithToken[[]*catalog.Entry](b, source, func(header rpc.Header) feed { return failoverFeed(m.Caller, header, args) }))
	if failover.ok {
		b.Endpoints[key] = failover.value
	}
}

// failoverFeed polls the instances of a prepared query that fails over. Like any other upstream, it retains them while their
// datacenter is unavailable.
func failoverFeed(servers rpc.Caller, header rpc.Header, args preparedquery.Execute) feed {
	published := false
	return func(ctx context.Context, publish func(any)) error {
		for {
			found, err := preparedquery.FailoverMethod.Call(ctx, servers, header, &preparedquery.FailoverRequest{Execute: args, Token: header.Token})
			if err != nil {
				return err
			}
			if !published || found == nil || found.Outage == "" {
				publish(queryInstances(found))
				published = true
			}
			if err := retry.Sleep(ctx, failoverPollInterval); err != nil {
				return err
			}
		}
	}
}

// queryInstances returns a result's instances in a stable order. A query that does not exist has none.
func queryInstances(r *preparedquery.Response) []*catalog.Entry {
	if r == nil {
		return nil
	}
	return slices.SortedFunc(slices.Values(r.Nodes), compareInstances)
}
