//go:build e2e && linux

package production

import (
	"fmt"
	"testing"
)

// TestEnvoyPages runs the examples of the mesh pages for one datacenter.
func TestEnvoyPages(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		s := startEnvoySite(t)
		h := s.meshHost(t, clientAddr)
		h.follow("overview.md", "Quick start")
		enterThroughGateways(h)
		denyPath(h)
		s.addHosts(t, "10.0.0.9", namedClient)
		leaveThroughGateway(h, s.hosts["10.0.0.9"])
		wrapFilter(h)
		s.joinClient(t, namedClient, serversName)
		proxyTransparently(s.meshHost(t, namedClient), h)
		h.follow("overview.md", "Release a canary")
		replaceRoot(h)
	})
}

// denyPath also tries the spellings of a denied path that Envoy passes by default, and that the application serves.
func denyPath(h *meshHost) {
	h.run("mkdir v1/admin && echo secret > v1/admin/x")
	expect := func(description, want string) {
		for _, path := range []string{"//admin/x", "/%2Fadmin/x", "/x/..%2Fadmin/x"} {
			h.await(path+" "+description, "curl -s --path-as-is -w '%{http_code}' 127.0.0.1:9191"+path, want)
		}
	}
	expect("is served without a rule", "secret\n200")
	h.follow("overview.md", "Deny a path")
	expect("is denied", "RBAC: access denied403")
	h.await("other paths are served", "curl -s 127.0.0.1:9191", "v1")
}

func enterThroughGateways(h *meshHost) {
	h.follow("gateways.md", "API gateway")
	h.await("the API gateway routes to api", "curl -s "+clientAddr+":8000", "v1")
	h.follow("gateways.md", "Ingress gateway")
	h.await("the ingress gateway routes to api", "curl -s -H 'Host: api.example.com' 127.0.0.1:8001", "v1")
}

const (
	billingUpstreams = `{ destination_name = "api", local_bind_port = 9191 }, { destination_name = "billing", local_bind_port = 9192 }`
	callBilling      = "curl -s 127.0.0.1:9192"
)

func leaveThroughGateway(h *meshHost, legacy *host) {
	h.serve(legacy, legacy.addr, "443", "invoice")
	h.follow("gateways.md", "Terminating gateway")
	h.registerWeb(h.serviceToken, billingUpstreams)
	h.await("web reaches billing", callBilling, "invoice")
}

// scriptedListener is a listener override with one HTTP filter, whose configuration is the argument.
const scriptedListener = `{
  "@type": "type.googleapis.com/envoy.config.listener.v3.Listener",
  "name": "scripted",
  "address": {"socket_address": {"address": "127.0.0.1", "port_value": 9193}},
  "filter_chains": [{"filters": [{"name": "envoy.filters.network.http_connection_manager", "typed_config": {
    "@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
    "stat_prefix": "scripted",
    "route_config": {},
    "http_filters": [
      {"name": "script", "typed_config": %s},
      {"name": "envoy.filters.http.router", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}
    ]
  }}]}]
}`

// wrapFilter puts the TypedStruct of envoy.md into an override.
func wrapFilter(h *meshHost) {
	h.run(`mkdir -p /etc/envoy && echo 'function envoy_on_request(r) r:respond({[":status"] = "200"}, "from Lua") end' > /etc/envoy/filter.lua`)
	listener := fmt.Sprintf(scriptedListener, h.fromPage(meshPages+"envoy.md", "(?s)```json\n(.*?)```"))
	upstream := fmt.Sprintf(`{ destination_name = "scripted", local_bind_port = 9193, config { envoy_listener_json = %q } }`, listener)
	h.run(`lictor acl policy create -name=overrides -rules='mesh = "write"'`)
	h.registerWeb(h.createToken("-service-identity=web -policy-name=overrides"), billingUpstreams+", "+upstream)
	h.await("the filter responds", "curl -s 127.0.0.1:9193", "from Lua")
}

// proxyTransparently runs a second instance of web on h. The other host has api, and no rules.
func proxyTransparently(h, other *meshHost) {
	h.run("ip route add 240.0.0.0/4 dev eth0")
	h.serve(h.host, "0.0.0.0", "8080", "storefront")
	callWeb := "curl -s " + h.host.addr + ":8080"
	other.await("web is open before the redirection", callWeb, "storefront")

	h.follow("envoy.md", "Transparent proxy")
	callAPI := "curl -s $(dig @127.0.0.1 -p 8600 +short api.virtual.consul)"
	h.await("web reaches api at its virtual IP", callAPI, "v1")
	h.await("the intentions of web apply", callAPI+"/admin", "RBAC: access denied")
	if output, ok := other.shell.Run(h, callWeb); ok {
		h.Errorf("a caller outside the mesh got %q from web", output)
	}
	other.await("the agent's ports stay open", "curl -fsS https://"+h.host.addr+":8501/v1/agent/ready", "")

	h.run(h.fromPage(meshPages+"envoy.md", "`(iptables-save .*?)`"))
	other.await("web is open without the rules", callWeb, "storefront")
	h.run(h.fromPage(meshPages+"envoy.md", `(?m)^(lictor connect redirect-traffic .*)$`))
}

// replaceRoot follows ca.md. Each call to billing is a new TLS connection between two Envoys.
func replaceRoot(h *meshHost) {
	// The last full line of a PEM certificate is a part of its signature.
	signature := h.run("curl -s https://localhost:8501/v1/connect/ca/roots | jq -r '.Roots[0].RootCert' | grep -E '^[^-]{64}$' | tail -1")
	trustsOldRoot := fmt.Sprintf("curl -fsS 127.0.0.1:19002/config_dump >dump && { grep -qF %q dump && echo yes || echo no; }", signature)
	h.await("the terminating gateway trusts the first root", trustsOldRoot, "yes")
	h.follow("ca.md", "Root rotation")
	// The page's step 2: the old root cannot be removed before the agent has renewed the certificates.
	for _, service := range []string{"web", "billing"} {
		h.await(service+" has a cross-signed certificate", "curl -s https://localhost:8501/v1/agent/connect/ca/leaf/"+service+
			" | jq -r .CertPEM | grep -c 'BEGIN CERTIFICATE'", "2")
	}
	h.follow("ca.md", "Remove a root")
	h.await("the terminating gateway has dropped the old root", trustsOldRoot, "no")
	h.await("web reaches billing with only the new root", callBilling, "invoice")
}
