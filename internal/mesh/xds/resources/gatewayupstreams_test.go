package resources

import (
	"fmt"
	"testing"
	"testing/synctest"

	"lictor/catalog"
)

func TestIngressPrefersTheLimitsOfANamedService(t *testing.T) {
	spec := func(first, second string) string {
		return fmt.Sprintf(`"Defaults":{"MaxConnections":2},"Listeners":[{"Port":80,"Protocol":"http","Services":[{%s}]},
			{"Port":81,"Protocol":"http","Services":[{%s}]}]`, first, second)
	}
	const named = `"Name":"web","MaxConnections":50`
	own := []string{"max_connections:50"}
	runGatewayCases(t, catalog.IngressGateway, map[string]gatewayCase{
		"after a wildcard":             {spec: spec(`"Name":"*"`, named), want: own},
		"after a wildcard with limits": {spec: spec(`"Name":"*","MaxConnections":7`, named), want: own},
		"after itself without limits":  {spec: spec(`"Name":"web"`, named), want: own},
		"before other limits":          {spec: spec(named, `"Name":"web","MaxConnections":7`), want: own},
		"no limits of its own":         {spec: spec(`"Name":"*","MaxConnections":7`, `"Name":"web"`), want: []string{"max_connections:7"}},
		"passive health check":         {spec: spec(`"Name":"*"`, `"Name":"web","PassiveHealthCheck":{"MaxFailures":3}`), want: []string{"consecutive_5xx:3"}},
	})
}

func TestGatewayDropsOnlyTheMeshGatewayModeOfProxyDefaults(t *testing.T) {
	for _, c := range []struct{ registered, gateway, service, want string }{
		{want: "local"},
		{service: "remote", want: "remote"},
		{service: "none", want: "none"},
		{gateway: "local", service: "remote", want: "local"},
		{registered: "local", gateway: "none", service: "remote", want: "local"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newGatewayServer(t, `{"Kind":"proxy-defaults","Name":"global","MeshGateway":{"Mode":"local"}}`,
				fmt.Sprintf(`{"Kind":"service-defaults","Name":"gw","MeshGateway":{"Mode":%q}}`, c.gateway),
				fmt.Sprintf(`{"Kind":"service-defaults","Name":"db","MeshGateway":{"Mode":%q}}`, c.service),
				`{"Kind":"ingress-gateway","Name":"gw","Listeners":[{"Port":80,"Services":[{"Name":"db"}]}]}`)
			s.registeredMode = c.registered
			chain := s.watch(catalog.IngressGateway, "")().Ingress.Listeners[0].Services[0].Upstream.Chain
			if got := chain.Targets["db.default.default.dc1"].MeshGateway.Mode; got != c.want {
				t.Errorf("%+v: got mode %q", c, got)
			}
		})
	}
}
