// Package resources translates a proxy's snapshot into Envoy clusters, endpoints, listeners and routes. Generation is pure
// and deterministic, and resource names match Consul's because metrics and overrides refer to them.
package resources

import (
	"cmp"
	"fmt"
	"slices"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

// A Set is the Envoy configuration of one proxy. Each list is sorted by name. Resources may share nested messages.
type Set struct {
	Clusters  []*clusterv3.Cluster
	Endpoints []*endpointv3.ClusterLoadAssignment
	Listeners []*listenerv3.Listener
	Routes    []*routev3.RouteConfiguration
	Warnings  []string // settings that were ignored or made a listener deny all traffic; the caller logs them
}

// Generate returns all resources of a proxy. It fails if the proxy's configuration is invalid.
func Generate(snap *proxystate.Snapshot) (Set, error) {
	return (&generator{snap: snap}).generate()
}

// Endpoints returns the same endpoints as Generate at a lower cost. It suffices when only Snapshot.Endpoints changed and
// ClustersDependOnEndpoints is false for both the old and the new snapshot.
func Endpoints(snap *proxystate.Snapshot) ([]*endpointv3.ClusterLoadAssignment, error) {
	set, err := (&generator{snap: snap, endpointsOnly: true}).generate()
	return set.Endpoints, err
}

// A generator collects the resources of one snapshot.
type generator struct {
	snap          *proxystate.Snapshot
	endpointsOnly bool // other resources may be skipped
	config        proxyConfig
	tracing       *hcmv3.HttpConnectionManager_Tracing
	listenerLogs  []*accesslogv3.AccessLog
	filterLogs    []*accesslogv3.AccessLog
	redirects     []*listenerv3.FilterChain // of the transparent proxy listener
	redirected    map[string]bool           // the addresses that they match
	set           Set
}

func (g *generator) generate() (Set, error) {
	if err := g.loadConfig(); err != nil {
		return Set{}, err
	}
	if err := g.run(); err != nil {
		return Set{}, err
	}
	return Set{
		Clusters:  uniqueByName(g.set.Clusters, (*clusterv3.Cluster).GetName),
		Endpoints: uniqueByName(g.set.Endpoints, (*endpointv3.ClusterLoadAssignment).GetClusterName),
		Listeners: uniqueByName(g.set.Listeners, (*listenerv3.Listener).GetName),
		Routes:    uniqueByName(g.set.Routes, (*routev3.RouteConfiguration).GetName),
		Warnings:  g.set.Warnings,
	}, nil
}

func (g *generator) run() error {
	switch kind := g.snap.Service.Kind; kind {
	case catalog.ConnectProxy:
		return g.sidecar()
	case catalog.IngressGateway, catalog.TerminatingGateway, catalog.MeshGatewayKind, catalog.APIGateway:
		return g.gateway()
	default:
		return fmt.Errorf("cannot generate Envoy configuration for service kind %q", kind)
	}
}

func (g *generator) warnf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(g.set.Warnings, text) {
		g.set.Warnings = append(g.set.Warnings, text)
	}
}

// uniqueByName sorts resources and retains the first of each name. Discovery chains that share a target repeat its cluster.
func uniqueByName[T any](all []T, name func(T) string) []T {
	slices.SortStableFunc(all, func(a, b T) int { return cmp.Compare(name(a), name(b)) })
	return slices.CompactFunc(all, func(a, b T) bool { return name(a) == name(b) })
}
