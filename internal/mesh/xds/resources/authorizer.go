package resources

import (
	"cmp"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	aggregatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	"google.golang.org/protobuf/proto"

	"lictor/internal/mesh/proxystate"
)

// An Authorizer is a cluster that an ext-authz filter calls, in a form that can outlive its Set. It is immutable.
type Authorizer struct {
	Name string
	Size int // of its encoded clusters, in bytes

	clusters []*clusterv3.Cluster // with the members of an aggregate
	sources  []endpointSource
}

// Authorizer returns one of the set's clusters, and reports whether it exists.
func (s *Set) Authorizer(name string) (Authorizer, bool) {
	if s.cluster(name) == nil {
		return Authorizer{}, false
	}
	a, aggregate := Authorizer{Name: name}, &aggregatev3.ClusterConfig{}
	_ = s.cluster(name).GetClusterType().GetTypedConfig().UnmarshalTo(aggregate) // other clusters have no members
	for _, member := range append(aggregate.Clusters, name) {
		if c := s.cluster(member); c != nil {
			a.clusters, a.Size = append(a.clusters, c), a.Size+proto.Size(c)
		}
		if i := slices.IndexFunc(s.sources, func(x endpointSource) bool { return x.cluster == member }); i >= 0 {
			a.sources = append(a.sources, s.sources[i])
		}
	}
	return a, true
}

func (s *Set) cluster(name string) *clusterv3.Cluster {
	if i := slices.IndexFunc(s.Clusters, func(c *clusterv3.Cluster) bool { return c.Name == name }); i >= 0 {
		return s.Clusters[i]
	}
	return nil
}

// EndpointKeys lists what a snapshot needs for Set.Keep to update the authorizer's endpoints.
func (a Authorizer) EndpointKeys() (keys []proxystate.EndpointKey) {
	for _, source := range a.sources {
		keys = append(keys, source.Instances)
		if !source.isDirect() {
			keys = append(keys, source.Gateways)
		}
		if source.PeerGateways != (proxystate.EndpointKey{}) {
			keys = append(keys, source.PeerGateways)
		}
	}
	return keys
}

// Keep appends the clusters of an earlier authorizer that the set lacks, with current endpoints. The clusters stay as they were,
// because Envoy fails the checks in flight when one changes.
func (s *Set) Keep(a Authorizer, snap *proxystate.Snapshot) {
	for _, c := range a.clusters {
		if s.cluster(c.Name) != nil {
			continue
		}
		s.Clusters = append(s.Clusters, c)
		i := slices.IndexFunc(a.sources, func(x endpointSource) bool { return x.cluster == c.Name })
		if i < 0 || c.GetType() != clusterv3.Cluster_EDS {
			continue
		}
		if endpoints, loaded := s.successor(a.sources[i], snap).endpoints(snap); loaded && !slices.ContainsFunc(endpoints, hasHostname) {
			s.Endpoints = append(s.Endpoints, loadAssignment(cmp.Or(c.EdsClusterConfig.GetServiceName(), c.Name), endpoints))
		}
	}
}

// successor returns the healthy subset that new connections ask in place of an old one, whose instances may be about to stop.
// It must have the same identity, and no gateway that routes by the old subset's name. Otherwise successor returns old.
func (s *Set) successor(old endpointSource, snap *proxystate.Snapshot) endpointSource {
	for _, name := range s.Authorizers {
		current, _ := s.Authorizer(name)
		for _, source := range current.sources {
			key := source.Instances
			key.Filter = old.Instances.Filter
			if endpoints, _ := source.endpoints(snap); key == old.Instances && old.isDirect() && source.isDirect() && slices.ContainsFunc(endpoints, isHealthy) {
				return source
			}
		}
	}
	return old
}
