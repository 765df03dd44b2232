package resources

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"lictor/catalog"
	"lictor/internal/mesh/xds/extension"
)

// A Key identifies a resource.
type Key struct{ TypeURL, Name string }

func keyOf(m proto.Message) Key {
	key := Key{TypeURL: "type.googleapis.com/" + string(proto.MessageName(m))}
	if endpoints, ok := m.(*endpointv3.ClusterLoadAssignment); ok {
		key.Name = endpoints.ClusterName
	} else {
		key.Name = m.(namedMessage).GetName()
	}
	return key
}

// An ExtensionID identifies an Envoy extension with its arguments.
type ExtensionID [sha256.Size]byte

func idOf(x catalog.EnvoyExtension) ExtensionID {
	text, _ := json.Marshal(x) // arguments that JSON lacks are invalid anyway
	return sha256.Sum256(text)
}

// Rejections are the extensions that count as invalid for one proxy, because Envoy rejected a resource that they changed.
type Rejections map[ExtensionID]Rejection

// A Rejection has Envoy's error message.
type Rejection struct {
	Resource Key
	Message  string
	// Suspected only leaves the extension out. The listeners that it would close deny traffic but keep their settings, so Envoy still
	// rejects them if the cause is another.
	Suspected bool
}

// A Closure is traffic that a proxy denies because it cannot apply an extension.
type Closure struct{ Direction, Extension string }

// An extensionError is the failure to apply an extension. The resources must be generated again without it.
type extensionError struct {
	error
	id ExtensionID
}

// blockedByExtension reports whether traffic in a direction must be denied, because an extension for it is unsupported or invalid.
func (g *generator) blockedByExtension(extensions []catalog.EnvoyExtension, direction string) (blocked bool) {
	for _, x := range extensions {
		if !extension.Concerns(x, g.snap.Service.Kind) {
			continue
		}
		_, err := g.parseExtension(x)
		inbound, outbound := extension.Closes(x, g.snap.Service.Kind)
		switch {
		case err == nil || g.rejections[idOf(x)].Suspected:
		case !inbound && !outbound:
			g.warnf("ignoring Envoy extension %q: %v", x.Name, err)
		case (inbound && direction == "inbound") || (outbound && direction == "outbound"):
			g.warnf("denying all %s traffic: Envoy extension %q is required or may restrict access, but cannot be applied: %v", direction, x.Name, err)
			g.set.Closures, blocked = append(g.set.Closures, Closure{direction, x.Name}), true
		}
	}
	return blocked
}

func (g *generator) parseExtension(x catalog.EnvoyExtension) (extension.Extension, error) {
	id := idOf(x)
	if r, ok := g.rejections[id]; ok {
		return nil, fmt.Errorf("Envoy rejected %q: %s", r.Resource.Name, r.Message)
	}
	if err := g.invalid[id]; err != nil {
		return nil, err
	}
	return extension.Parse(x)
}

// extensionState is the part of a generator for Envoy extensions.
type extensionState struct {
	rejections       Rejections
	invalid          map[ExtensionID]error       // those that an earlier attempt failed to apply
	offered          map[Key]*extension.Resource // without their messages
	closed           []*listenerv3.Listener
	upstreamClusters map[string]string
}

func (g *generator) isExtended() bool {
	return len(g.snap.Service.Proxy.EnvoyExtensions) > 0 && !g.endpointsOnly
}

// offer lets extensions change a resource, which serves the given upstreams.
func (g *generator) offer(m proto.Message, inbound bool, services ...string) {
	if !g.isExtended() {
		return
	}
	r := g.offered[keyOf(m)]
	if r == nil {
		r = new(extension.Resource)
		g.offered[keyOf(m)] = r
	}
	r.Inbound, r.Outbound, r.Services = r.Inbound || inbound, r.Outbound || !inbound, append(r.Services, services...)
}

// offerOutbound offers the resources that were added since before.
func (g *generator) offerOutbound(before Set, services ...string) {
	if !g.isExtended() {
		return
	}
	for _, m := range g.set.extensible(before) {
		g.offer(m, false, services...)
	}
}

// extensible lists the clusters, endpoints, listeners and routes that follow those of an earlier state of the set.
func (s *Set) extensible(before Set) []proto.Message {
	return slices.Concat(messages(s.Clusters[len(before.Clusters):]), messages(s.Endpoints[len(before.Endpoints):]),
		messages(s.Listeners[len(before.Listeners):]), messages(s.Routes[len(before.Routes):]))
}

func messages[M proto.Message](all []M) (converted []proto.Message) {
	for _, m := range all {
		converted = append(converted, m)
	}
	return converted
}

// applyExtensions applies the valid extensions in their order, to the finished resources. It may return an extensionError.
func (g *generator) applyExtensions() error {
	if !g.isExtended() {
		return nil
	}
	p := &extension.Proxy{Extensions: g.snap.Service.Proxy.EnvoyExtensions, UpstreamClusters: g.upstreamClusters}
	p.DenyPlaintext = func(chain *listenerv3.FilterChain, cause error) {
		g.warnf("denying plaintext connections despite permissive MutualTLSMode: an Envoy extension cannot check them: %v", cause)
		chain.Filters = g.closedFilters()
	}
	for _, m := range g.set.extensible(Set{}) {
		l, _ := m.(*listenerv3.Listener)
		if r := g.offered[keyOf(m)]; r != nil && !slices.Contains(g.closed, l) {
			r.Message, p.Resources = m, append(p.Resources, r)
		}
	}
	g.set.Extended = map[Key][]ExtensionID{}
	for _, x := range g.snap.Service.Proxy.EnvoyExtensions {
		if parsed, err := g.parseExtension(x); err == nil && extension.Concerns(x, g.snap.Service.Kind) {
			if err := g.applyExtension(p, parsed, x); err != nil {
				return extensionError{err, idOf(x)}
			}
		}
	}
	g.denyForSuspects(p.Resources)
	g.set.Authorizers = p.Authorizers
	g.set.Clusters = uniqueByName(g, "cluster", append(g.set.Clusters, p.Clusters...), (*clusterv3.Cluster).GetName)
	return nil
}

func (g *generator) denyForSuspects(all []*extension.Resource) {
	for _, x := range g.snap.Service.Proxy.EnvoyExtensions {
		if !g.rejections[idOf(x)].Suspected {
			continue
		}
		inbound, outbound := extension.Closes(x, g.snap.Service.Kind)
		for _, r := range all {
			if l, ok := r.Message.(*listenerv3.Listener); ok && ((inbound && r.Inbound) || (outbound && r.Outbound)) {
				denyFirst(l)
			}
		}
	}
}

func denyFirst(l *listenerv3.Listener) {
	for _, chain := range append(slices.Clip(l.FilterChains), l.DefaultFilterChain) {
		if chain != nil {
			chain.Filters = slices.Concat([]*listenerv3.Filter{denyAll()}, chain.Filters)
		}
	}
}

func (g *generator) applyExtension(p *extension.Proxy, parsed extension.Extension, x catalog.EnvoyExtension) error {
	p.Changed = nil
	if err := parsed.Apply(p); err != nil {
		return err
	}
	inbound, outbound := extension.Closes(x, g.snap.Service.Kind)
	for _, m := range slices.Compact(p.Changed) {
		key := keyOf(m)
		if err := g.validated.Check(m); err != nil {
			return fmt.Errorf("%q: %w", key.Name, err)
		}
		if suspects := g.set.Extended[key]; inbound || outbound {
			g.set.Extended[key] = append(suspects, idOf(x))
		} else {
			g.set.Extended[key] = slices.Insert(suspects, 0, idOf(x))
		}
	}
	return nil
}

// Find returns a cluster, endpoint list, listener or route configuration, or nil.
func (s *Set) Find(key Key) proto.Message {
	for _, m := range s.extensible(Set{}) {
		if keyOf(m) == key {
			return m
		}
	}
	return nil
}
