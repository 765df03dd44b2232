package extension

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"lictor/catalog"
)

// propertyOverride sets and removes single fields of resources.
type propertyOverride struct{ Patches []patch }

type patch struct {
	ResourceFilter struct {
		ResourceType, TrafficDirection string
		Services                       []struct{ Name string }
	}
	Op, Path string
	Value    any
}

const endpointsType = "cluster-load-assignment"

func parsePropertyOverride(x catalog.EnvoyExtension) (Extension, error) {
	var o propertyOverride
	if err := decode(x.Arguments, &o); err != nil {
		return nil, err
	}
	if len(o.Patches) == 0 {
		return nil, errors.New("Patches needs at least one patch")
	}
	for i, p := range o.Patches {
		if err := p.validate(); err != nil {
			return nil, fmt.Errorf("Patches[%d]: %w", i, err)
		}
	}
	return o, nil
}

// patchDirections counts a patch without a valid direction, and the lack of any patch, as inbound.
func patchDirections(args map[string]any) (inbound, outbound bool) {
	var o propertyOverride
	if decode(args, &o) != nil && len(o.Patches) == 0 {
		return true, false
	}
	outbound = slices.ContainsFunc(o.Patches, func(p patch) bool { return !p.isInbound() })
	return !outbound || slices.ContainsFunc(o.Patches, patch.isInbound), outbound
}

// PatchesEndpoints reports whether an extension may change endpoint lists.
func PatchesEndpoints(x catalog.EnvoyExtension) bool {
	parsed, _ := Parse(x)
	o, _ := parsed.(propertyOverride)
	return slices.ContainsFunc(o.Patches, func(p patch) bool { return p.ResourceFilter.ResourceType == endpointsType && !p.isInbound() })
}

func (p patch) isInbound() bool { return p.ResourceFilter.TrafficDirection != "outbound" }

func (p patch) fields() []string { return strings.Split(strings.TrimPrefix(p.Path, "/"), "/") }

// resourceType returns an empty resource of the type that the patch changes, and the fields that it must leave alone: the name, and
// those with mutual TLS or intentions. The resource is nil for an unknown type.
func (p patch) resourceType() (empty proto.Message, protected []string) {
	switch p.ResourceFilter.ResourceType {
	case "cluster":
		if !p.isInbound() {
			protected = []string{"transport_socket", "transport_socket_matches", "transport_socket_matcher"}
		}
		return &clusterv3.Cluster{}, append(protected, "name")
	case "listener":
		if p.isInbound() {
			protected = []string{"filter_chains", "default_filter_chain", "filter_chain_matcher", "fcds_config", "api_listener",
				"enable_reuse_port", "reuse_port"} // once such a patch is removed, Envoy would reject every update
		}
		return &listenerv3.Listener{}, append(protected, "name")
	case endpointsType:
		return &endpointv3.ClusterLoadAssignment{}, []string{"cluster_name"}
	case "route":
		return &routev3.RouteConfiguration{}, []string{"name"}
	}
	return nil, nil
}

func (p patch) validate() error {
	empty, protected := p.resourceType()
	switch filter := p.ResourceFilter; {
	case empty == nil:
		return fmt.Errorf("unexpected ResourceFilter.ResourceType %q", filter.ResourceType)
	case filter.TrafficDirection != "inbound" && filter.TrafficDirection != "outbound":
		return fmt.Errorf("unexpected ResourceFilter.TrafficDirection %q", filter.TrafficDirection)
	case p.isInbound() && len(filter.Services) > 0:
		return errors.New("ResourceFilter.Services applies only to outbound traffic")
	case slices.Contains(filter.Services, struct{ Name string }{}):
		return errors.New("each of ResourceFilter.Services needs a Name")
	case p.Op != "add" && p.Op != "remove":
		return fmt.Errorf("unexpected Op %q", p.Op)
	case (p.Op == "add") != (p.Value != nil):
		return errors.New(`the Op "add" needs a Value, and "remove" takes none`)
	case slices.Contains(protected, p.fields()[0]):
		return fmt.Errorf("Path %q is protected, because the resource's name, mutual TLS or intentions depend on it", p.Path)
	}
	if err := setField(empty.ProtoReflect(), p.fields(), p.Value); err != nil {
		return fmt.Errorf("Path %q: %w", p.Path, err)
	}
	return nil
}

// target returns the message of a resource that the patch changes, or nil.
func (p patch) target(r *Resource) proto.Message {
	services := p.ResourceFilter.Services
	selected := slices.ContainsFunc(services, func(s struct{ Name string }) bool { return slices.Contains(r.Services, s.Name) })
	if !r.carries(p.isInbound()) || (len(services) > 0 && !selected) {
		return nil
	}
	if c, ok := r.Message.(*clusterv3.Cluster); ok && p.ResourceFilter.ResourceType == endpointsType && c.LoadAssignment != nil {
		return c.LoadAssignment
	}
	if empty, _ := p.resourceType(); proto.MessageName(empty) == proto.MessageName(r.Message) {
		return r.Message
	}
	return nil
}

func (o propertyOverride) Apply(proxy *Proxy) error {
	for _, r := range proxy.Resources {
		for i, p := range o.Patches {
			if m := p.target(r); m != nil {
				if err := setField(m.ProtoReflect(), p.fields(), p.Value); err != nil {
					return fmt.Errorf("Patches[%d]: %w", i, err)
				}
				proxy.Changed = append(proxy.Changed, r.Message)
			}
		}
	}
	return nil
}
