package main

import "testing"

func TestTroubleshootFindsProxyClosedByExtension(t *testing.T) {
	t.Parallel()
	m := newWarningMesh(t)
	m.registerSidecar("api", "")
	m.registerSidecar("web", `"Upstreams":[{"DestinationName":"authz","LocalBindPort":9191}]`)
	m.entry("proxy-defaults", "global", authzExtension(`"Service":{"Name":"authz"}`))
	m.expectOutput(0, "troubleshoot service -token=root web")
	for _, service := range []string{"api", "api-sidecar-proxy"} {
		m.expectOutput(1, "troubleshoot service -token=root "+service, "FOUND  Envoy proxies", "/api-sidecar-proxy",
			`all inbound traffic is denied because of the extension "builtin/ext-authz"`, "upstream")
	}
}
