package proxystate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/summary"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/topology"
	"lictor/internal/rpc"
)

// datacenterPollInterval applies because the list of datacenters does not support blocking queries.
const datacenterPollInterval = 5 * time.Second

// upgradeCheckInterval is how often a gateway tries a query again that the servers lacked.
const upgradeCheckInterval = 5 * time.Minute

// MeshGateway is the state of a mesh gateway.
type MeshGateway struct {
	Services []GatewayService // those with instances in the local mesh
	Remotes  []EndpointKey    // the gateways of each other datacenter
	Limits   *configentry.Limits

	Peering    GatewayPeering
	Federation GatewayFederation
}

// A GatewayService is a local service that a mesh or terminating gateway selects by SNI.
type GatewayService struct {
	Name     string
	Resolver configentry.Resolver
	Subsets  []Subset // the first has no name and stands for the service itself
}

// A Subset locates the instances of a service-resolver subset.
type Subset struct {
	Name        string
	Instances   EndpointKey
	OnlyPassing bool
}

func buildMeshGateway(b *builder) {
	for _, name := range b.meshServices() {
		if key := (EndpointKey{Datacenter: b.Datacenter, Service: name, Connect: true}); len(b.endpoints(key)) > 0 {
			b.MeshGateway.Services = append(b.MeshGateway.Services, b.gatewayService(key))
		}
	}
	for _, datacenter := range b.remoteDatacenters() {
		key := EndpointKey{Datacenter: datacenter, MeshGateways: true}
		b.endpoints(key)
		b.MeshGateway.Remotes = append(b.MeshGateway.Remotes, key)
	}
	b.buildGatewayFederation()
	b.buildGatewayPeering()
	defaults := entry[configentry.ServiceSettings](b, configentry.ServiceDefaults, b.Service.Service).optional()
	if defaults != nil && defaults.UpstreamConfig != nil && defaults.UpstreamConfig.Defaults != nil {
		b.MeshGateway.Limits = defaults.UpstreamConfig.Defaults.Limits
	}
}

// meshServices lists the services with a sidecar, a native instance or a terminating gateway.
func (b *builder) meshServices() []string {
	r := readWithToken[[]string](b, sourceKey{name: topology.MeshServicesQuery.Name}, b.watch.manager.meshServicesFeed)
	return keepUnreadable(r, b.canReadService, cmp.Compare).required()
}

// meshServicesFeed also supports Consul servers, which cannot list the names, and send all instances instead.
func (m *Manager) meshServicesFeed(header rpc.Header) feed {
	req := summary.DumpRequest{}
	req.Filter = `Service.Kind == "connect-proxy" or Service.Connect.Native == true`
	names := queryFeed(m.Views, header, topology.MeshServicesQuery, struct{}{}, rows)
	dump := queryFeed(m.Views, header, summary.ServiceDumpQuery, req, meshServiceNames)
	return func(ctx context.Context, publish func(any)) error {
		for {
			if err := names(ctx, publish); rpc.CodeOf(err) != rpc.NotImplemented {
				return err
			}
			untilRetry, cancel := context.WithTimeout(ctx, upgradeCheckInterval)
			err := dump(untilRetry, publish)
			expired := untilRetry.Err() != nil
			cancel()
			if !expired || ctx.Err() != nil {
				return err
			}
		}
	}
}

// meshServiceNames reduces a dump to the result of topology.MeshServicesQuery.
func meshServiceNames(d summary.Dump) ([]string, error) {
	names := map[string]bool{}
	for _, e := range d.Entries {
		names[e.Service.Destination()] = true
	}
	for _, link := range d.Gateways {
		if link.GatewayKind == catalog.TerminatingGateway {
			names[link.Service.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}

// gatewayService reads the resolver of a service and the instances of each subset.
func (b *builder) gatewayService(key EndpointKey) GatewayService {
	s := GatewayService{Name: key.Service}
	resolvers := query(b, configentry.ListQuery, configentry.List{Kind: configentry.ServiceResolver}, entriesByName[configentry.Resolver])
	s.Resolver = configentry.OrZero(resolvers.required()[s.Name])
	if r := resolvers.former[s.Name]; r != nil && !b.canReadService(s.Name) {
		s.Resolver = *r
	}
	add := func(name string, subset configentry.Subset) {
		key.Filter = subset.Filter
		b.endpoints(key)
		s.Subsets = append(s.Subsets, Subset{name, key, subset.OnlyPassing})
	}
	add("", s.Resolver.Subsets[s.Resolver.DefaultSubset])
	for _, name := range slices.Sorted(maps.Keys(s.Resolver.Subsets)) {
		add(name, s.Resolver.Subsets[name])
	}
	return s
}

func (b *builder) datacenters() []string {
	return readWithToken[[]string](b, sourceKey{name: coordinate.NamesMethod.Name}, b.watch.manager.datacentersFeed).optional()
}

func (m *Manager) datacentersFeed(header rpc.Header) feed {
	return func(ctx context.Context, publish func(any)) error {
		for {
			names, err := coordinate.NamesMethod.Call(ctx, m.Caller, header, &struct{}{})
			if err != nil {
				return err
			}
			publish(slices.Sorted(slices.Values(names)))
			if err := retry.Sleep(ctx, datacenterPollInterval); err != nil {
				return err
			}
		}
	}
}
