package serviceconfig

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// Merge fills in what a registration leaves unset. It modifies neither input, and merging the result again changes nothing.
// A nil r returns p.
func (r *Resolved) Merge(p catalog.Proxy) catalog.Proxy {
	if r == nil {
		return p
	}
	p.Config = mergeConfig(r.ProxyConfig, p.Config)
	p.Mode = cmp.Or(p.Mode, r.Mode)
	p.MutualTLSMode = cmp.Or(p.MutualTLSMode, r.MutualTLSMode)
	p.MeshGateway.Mode = cmp.Or(p.MeshGateway.Mode, r.MeshGateway.Mode)
	if logs := catalog.AccessLogs(r.AccessLogs); p.AccessLogs.IsZero() && !logs.IsZero() {
		p.AccessLogs = &logs
	}
	if r.TransparentProxy != (configentry.TransparentProxy{}) {
		registered := configentry.TransparentProxy(configentry.OrZero(p.TransparentProxy))
		p.TransparentProxy = new(catalog.TransparentProxy(mergeTransparentProxy(r.TransparentProxy, registered)))
	}
	p.Expose.Checks = p.Expose.Checks || r.Expose.Checks
	if len(p.Expose.Paths) == 0 {
		for _, e := range r.Expose.Paths {
			p.Expose.Paths = append(slices.Clip(p.Expose.Paths),
				catalog.ExposePath{ListenerPort: e.ListenerPort, Path: e.Path, LocalPathPort: e.LocalPathPort, Protocol: e.Protocol})
		}
	}
	p.EnvoyExtensions = r.mergeExtensions(p.EnvoyExtensions)
	p.Upstreams = r.mergeUpstreams(&p)
	return p
}

// mergeExtensions puts the central extensions first. A registration cannot remove them.
func (r *Resolved) mergeExtensions(registered []catalog.EnvoyExtension) (all []catalog.EnvoyExtension) {
	for _, x := range r.EnvoyExtensions {
		all = append(all, catalog.EnvoyExtension(x))
	}
	central := all
	for _, x := range registered {
		if !slices.ContainsFunc(central, func(c catalog.EnvoyExtension) bool { return reflect.DeepEqual(c, x) }) {
			all = append(all, x)
		}
	}
	return all
}

// mergeUpstreams completes the registered upstreams. A transparent proxy also gets those that only config entries name.
func (r *Resolved) mergeUpstreams(p *catalog.Proxy) (all []catalog.Upstream) {
	central, registered := map[UpstreamID]map[string]any{}, map[UpstreamID]bool{}
	for _, c := range r.UpstreamConfigs {
		central[c.Upstream] = c.Config
	}
	for _, u := range p.Upstreams {
		if u.CentrallyConfigured {
			continue
		}
		if isService(&u) {
			id := upstreamID(u.DestinationName, u.DestinationPeer)
			registered[id] = true
			config := maps.Clone(central[id])
			u.MeshGateway.Mode = cmp.Or(u.MeshGateway.Mode, meshGatewayMode(config))
			delete(config, meshGatewayKey)
			u.Config = mergeConfig(config, u.Config)
		}
		all = append(all, u)
	}
	for _, c := range r.UpstreamConfigs {
		if p.Mode == transparentMode && !registered[c.Upstream] {
			all = append(all, catalog.Upstream{
				DestinationNamespace: "default", DestinationPartition: "default", DestinationPeer: c.Upstream.Peer,
				DestinationName: c.Upstream.ServiceName.Name, Config: c.Config,
				MeshGateway: catalog.MeshGateway{Mode: meshGatewayMode(c.Config)}, CentrallyConfigured: true,
			})
		}
	}
	return all
}

func meshGatewayMode(config map[string]any) string {
	gateway, _ := config[meshGatewayKey].(map[string]any)
	mode, _ := gateway["Mode"].(string)
	return mode
}

// mergeConfig overlays registered on defaults, descending into nested objects.
func mergeConfig(defaults, registered map[string]any) map[string]any {
	if len(defaults) == 0 {
		return registered
	}
	merged := maps.Clone(defaults)
	for key, value := range registered {
		if object, ok := value.(map[string]any); ok {
			nested, _ := defaults[key].(map[string]any)
			value = mergeConfig(nested, object)
		}
		merged[key] = value
	}
	return merged
}

func mergeTransparentProxy(defaults, registered configentry.TransparentProxy) configentry.TransparentProxy {
	return configentry.TransparentProxy{
		OutboundListenerPort: cmp.Or(registered.OutboundListenerPort, defaults.OutboundListenerPort),
		DialedDirectly:       registered.DialedDirectly || defaults.DialedDirectly,
	}
}
