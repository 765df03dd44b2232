package httpapi

import (
	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/extension"
)

// admitProxies refuses a registration whose Envoy extensions have invalid arguments. A proxy may be nil.
func admitProxies(proxies ...*catalog.Proxy) error {
	for _, p := range proxies {
		if p == nil {
			continue
		}
		if err := configentry.AdmitExtensions(p.EnvoyExtensions, extension.Check); err != nil {
			return badRequest(err.Error())
		}
	}
	return nil
}

// sidecarProxy returns the proxy settings of a service's sidecar, or nil.
func sidecarProxy(d *catalog.ServiceDefinition) *catalog.Proxy {
	if d.Connect == nil || d.Connect.SidecarService == nil {
		return nil
	}
	return d.Connect.SidecarService.Proxy
}
