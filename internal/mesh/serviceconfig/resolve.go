package serviceconfig

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

const (
	transparentMode = "transparent"
	meshGatewayKey  = "mesh_gateway"
)

// Resolved is the central configuration of a proxy. Its fields are those of Consul's RPC reply.
type Resolved struct {
	ProxyConfig      map[string]any
	UpstreamConfigs  []UpstreamConfig
	MeshGateway      configentry.MeshMode
	Expose           configentry.Expose
	TransparentProxy configentry.TransparentProxy
	Mode             string
	MutualTLSMode    string
	Destination      configentry.Destination
	AccessLogs       configentry.AccessLogs
	RateLimits       configentry.RateLimits
	Meta             map[string]string
	EnvoyExtensions  []configentry.Extension
}

// An UpstreamConfig is the central configuration of one upstream. The name "*" stands for all unlisted upstreams.
type UpstreamConfig struct {
	Upstream UpstreamID
	Config   map[string]any
}

// An UpstreamID names a local or peered service.
type UpstreamID struct {
	ServiceName struct{ Name string }
	Peer        string
}

func upstreamID(name, peer string) UpstreamID { return UpstreamID{struct{ Name string }{name}, peer} }

// UpstreamList encodes upstreams for a Request.
func UpstreamList(ids []UpstreamID) catalog.List {
	var items []string
	for _, id := range ids {
		items = append(items, id.ServiceName.Name, id.Peer)
	}
	return catalog.ListOf(items...)
}

// UpstreamIDs is the inverse of UpstreamList.
func UpstreamIDs(list catalog.List) (ids []UpstreamID) {
	for items := list.Items(); len(items) >= 2; items = items[2:] {
		ids = append(ids, upstreamID(items[0], items[1]))
	}
	return ids
}

// RequestFor returns the request for an instance, or false if it is neither a proxy nor a gateway.
func RequestFor(i *catalog.Instance) (Request, bool) {
	req := Request{Service: i.Service, Mode: i.Proxy.Mode, MeshGateway: i.Proxy.MeshGateway.Mode}
	switch i.Kind {
	case catalog.MeshGatewayKind, catalog.TerminatingGateway, catalog.IngressGateway, catalog.APIGateway:
		return req, true
	case catalog.ConnectProxy:
		var ids []UpstreamID
		for _, u := range i.Proxy.Upstreams {
			if isService(&u) && !u.CentrallyConfigured {
				ids = append(ids, upstreamID(u.DestinationName, u.DestinationPeer))
			}
		}
		req.Service, req.Upstreams = i.Proxy.DestinationServiceName, UpstreamList(ids)
		return req, true
	}
	return Request{}, false
}

func isService(u *catalog.Upstream) bool {
	return u.DestinationType == "" || u.DestinationType == "service"
}

// Resolve combines proxy-defaults with service-defaults, which take precedence. The result must not be modified.
func Resolve(entries *configentry.Lookup, req Request) *Resolved {
	global, service := configentry.OrZero(entries.ProxyDefaults()), configentry.OrZero(entries.ServiceDefaults(req.Service))
	config := map[string]any{}
	maps.Copy(config, global.Config)
	set(config, "protocol", service.Protocol)
	set(config, "max_inbound_connections", service.MaxInboundConnections)
	set(config, "local_connect_timeout_ms", service.LocalConnectTimeoutMs)
	set(config, "local_request_timeout_ms", service.LocalRequestTimeoutMs)
	set(config, "balance_inbound_connections", service.BalanceInboundConnections)
	r := &Resolved{
		MeshGateway:      cmp.Or(service.MeshGateway, global.MeshGateway),
		Expose:           configentry.Expose{Checks: service.Expose.Checks || global.Expose.Checks, Paths: service.Expose.Paths},
		TransparentProxy: mergeTransparentProxy(global.TransparentProxy, service.TransparentProxy),
		Mode:             cmp.Or(service.Mode, global.Mode),
		MutualTLSMode:    cmp.Or(service.MutualTLSMode, global.MutualTLSMode),
		Destination:      configentry.OrZero(service.Destination),
		AccessLogs:       global.AccessLogs,
		RateLimits:       configentry.OrZero(service.RateLimits),
		Meta:             service.Meta,
		EnvoyExtensions:  entries.EnvoyExtensions(req.Service),
	}
	if len(config) > 0 {
		r.ProxyConfig = config
	}
	if len(r.Expose.Paths) == 0 {
		r.Expose.Paths = global.Expose.Paths
	}
	if req.Upstreams != "" || cmp.Or(req.Mode, r.Mode) == transparentMode {
		r.resolveUpstreams(entries, req, configentry.OrZero(service.UpstreamConfig))
	}
	return r
}

// resolveUpstreams covers the wildcard, the requested upstreams and those with an override. In rising precedence it applies
// the upstream's own protocol, the upstream defaults, the registered mesh gateway mode and the override.
func (r *Resolved) resolveUpstreams(entries *configentry.Lookup, req Request, settings configentry.Upstreams) {
	overrides := map[UpstreamID]*configentry.Upstream{}
	for items := req.Upstreams.Items(); len(items) >= 2; items = items[2:] {
		overrides[upstreamID(items[0], items[1])] = nil
	}
	for _, o := range settings.Overrides {
		if o != nil {
			overrides[upstreamID(o.Name, o.Peer)] = o
		}
	}
	defaults := configentry.OrZero(settings.Defaults)
	defaults.MeshGateway.Mode = cmp.Or(req.MeshGateway, defaults.MeshGateway.Mode, r.MeshGateway.Mode)
	shared := upstreamSettings(defaults)
	add := func(id UpstreamID, config map[string]any) {
		if len(config) > 0 {
			r.UpstreamConfigs = append(r.UpstreamConfigs, UpstreamConfig{id, config})
		}
	}
	add(upstreamID("*", ""), shared)
	global := configentry.OrZero(entries.ProxyDefaults())
	protocol := global.DefaultProtocol()
	for _, id := range slices.SortedFunc(maps.Keys(overrides), compareIDs) {
		config := map[string]any{}
		set(config, "protocol", protocol)
		if id.Peer == "" {
			set(config, "protocol", configentry.OrZero(entries.ServiceDefaults(id.ServiceName.Name)).Protocol)
		}
		maps.Copy(config, shared)
		maps.Copy(config, upstreamSettings(configentry.OrZero(overrides[id])))
		add(id, config)
	}
}

func compareIDs(a, b UpstreamID) int {
	return cmp.Or(cmp.Compare(a.ServiceName.Name, b.ServiceName.Name), cmp.Compare(a.Peer, b.Peer))
}

// upstreamSettings returns the fields that are set, under the keys of an upstream's opaque Config.
func upstreamSettings(u configentry.Upstream) map[string]any {
	config := map[string]any{}
	set(config, "envoy_listener_json", u.EnvoyListenerJSON)
	set(config, "envoy_cluster_json", u.EnvoyClusterJSON)
	set(config, "protocol", u.Protocol)
	set(config, "connect_timeout_ms", u.ConnectTimeoutMs)
	set(config, "limits", u.Limits)
	set(config, "passive_health_check", u.PassiveHealthCheck)
	set(config, meshGatewayKey, u.MeshGateway)
	set(config, "balance_outbound_connections", u.BalanceOutboundConnections)
	return config
}

// set stores a non-zero value as decoded JSON, the only form that opaque configuration has in the catalog.
func set[T comparable](config map[string]any, key string, value T) {
	var zero T
	if value == zero {
		return
	}
	var plain any
	text, _ := json.Marshal(value) // cannot fail: decoded from JSON
	_ = json.Unmarshal(text, &plain)
	config[key] = plain
}
