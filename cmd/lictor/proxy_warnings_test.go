package main

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/apiclient"
	"lictor/internal/test/kit/testport"
)

const requireJWT = `"JWT":{"Providers":[{"Name":"idp"}]}`

// newWarningMesh returns a mesh with ACLs, HTTP as the default protocol, and a JWT provider.
func newWarningMesh(t *testing.T) *testMesh {
	m := newTestMesh(t, `acl { enabled = true default_policy = "deny" tokens { initial_management = "root" agent = "root" dns = "root" } }`)
	m.entry("proxy-defaults", "global", `"Config":{"protocol":"http"}`)
	m.entry("jwt-provider", "idp", `"JSONWebKeySet":{"Local":{"JWKS":"e30="}}`)
	return m
}

// registerSidecar registers a service and a sidecar with the given fields in its Proxy. It starts no proxy.
func (m *testMesh) registerSidecar(service, proxy string) {
	m.put("agent/service/register", `{"Name":%q,"Address":"127.0.0.1","Port":1,
		"Connect":{"SidecarService":{"Port":%d,"Check":{"TTL":"1h","Status":"passing"},"Proxy":{%s}}}}`, service, testport.Reserve(m.t), proxy)
}

func (m *testMesh) proxyMark(service string) string {
	var rows []struct{ ServiceMeta map[string]string }
	m.must(m.api.Get(m.t.Context(), "/v1/catalog/connect/"+service, nil, &rows))
	if len(rows) == 0 {
		return ""
	}
	return rows[0].ServiceMeta[catalog.BuiltinProxyMeta]
}

func (m *testMesh) awaitProxyMark(service string) {
	m.t.Helper()
	eventually(m.t, "the proxy of "+service+" is marked", func() bool { return m.proxyMark(service) != "" })
}

func (m *testMesh) tokenWithRules(name, rules string) string {
	m.put("acl/policy", `{"Name":%q,"Rules":%q}`, name, rules)
	var created struct{ SecretID string }
	body := strings.NewReader(fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name))
	m.must(m.api.Call(m.t.Context(), apiclient.Request{Method: http.MethodPut, Path: "/v1/acl/token", Body: body}, &created))
	return created.SecretID
}

// expectWarnings writes a config entry, and expects one warning for each text. In a text, "..." stands for anything.
func (m *testMesh) expectWarnings(token, kind, name, fields string, texts ...string) {
	m.t.Helper()
	file := filepath.Join(m.t.TempDir(), "entry.json")
	m.must(os.WriteFile(file, fmt.Appendf(nil, `{"Kind":%q,"Name":%q,%s}`, kind, name, fields), 0o600))
	code, stdout, stderr := m.lictor("config", "write", "-token="+token, file)
	if code != 0 || stdout != fmt.Sprintf("Config entry written: %s/%s\n", kind, name) || strings.Count(stderr, "\n") != len(texts) {
		m.t.Fatalf("writing %s/%s with %s: exit %d, want %d warnings\n%s%s", kind, name, fields, code, len(texts), stdout, stderr)
	}
	for at, text := range texts {
		start, rest, _ := strings.Cut(text, "...")
		if line := strings.Split(stderr, "\n")[at]; !strings.HasPrefix(line, "Warning: "+start) || !strings.Contains(line, rest) {
			m.t.Errorf("writing %s/%s with %s: warning %q, want %q", kind, name, fields, line, text)
		}
	}
	var served struct{ Warnings []string }
	read := apiclient.Request{Method: http.MethodGet, Path: "/v1/config/" + kind + "/" + name, Query: url.Values{"warnings": {""}}, Token: token}
	m.must(m.api.Call(m.t.Context(), read, &served))
	var printed strings.Builder
	for _, warning := range served.Warnings {
		fmt.Fprintf(&printed, "Warning: %s\n", warning)
	}
	if printed.String() != stderr {
		m.t.Errorf("%s/%s with %s: the agent warns of %q, but the command of %q", kind, name, fields, served.Warnings, stderr)
	}
}

func TestCommandsReportWhatBuiltinProxiesCannotEnforce(t *testing.T) {
	t.Parallel()
	m := newWarningMesh(t)
	const (
		allowWithJWT = requireJWT + `,"Sources":[{"Name":"caller","Action":"allow"}]`
		byPath       = `"Sources":[{"Name":"caller","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/a"}}]}]`
		extension    = `"EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"ProxyType":"connect-proxy","Listener":"inbound","Script":"--"}}]`
		onAPI        = "built-in proxy of api: ..."
	)
	m.registerSidecar("api", fmt.Sprintf(`"Upstreams":[{"DestinationName":"db","LocalBindPort":%d}]`, testport.Reserve(t)))
	m.registerSidecar("raw", `"Config":{"protocol":"tcp"}`)
	m.registerSidecar("envoy", `"Config":{"protocol":"tcp"}`)
	for n := range 25 { // more services than the command examines
		m.put("catalog/register", `{"Node":"dataplane","Address":"127.0.0.2",
			"Service":{"Kind":"connect-proxy","Service":"a%d-proxy","Port":1,"Proxy":{"DestinationServiceName":"a%[1]d"}}}`, n)
	}
	m.expectWarnings("root", "service-intentions", "*", allowWithJWT) // no built-in proxy runs yet
	m.call(http.MethodDelete, "config/service-intentions/*", "")
	m.proxy("-token=root", "-sidecar-for=api")
	m.proxy("-token=root", "-sidecar-for=raw")
	m.proxy("-token=root", "-service=solo", "-register", "-listen="+testport.Addr(t), "-service-addr=127.0.0.1:1")
	for _, service := range []string{"api", "raw", "solo"} {
		m.awaitProxyMark(service)
	}
	m.expectOutput(0, "troubleshoot service -token=root api")

	m.expectWarnings("root", "service-intentions", "envoy", allowWithJWT)
	m.expectOutput(0, "troubleshoot service -token=root envoy")
	m.expectWarnings("root", "service-intentions", "api", allowWithJWT, onAPI+"the JWT requirement of api")
	m.expectOutput(1, "troubleshoot service -token=root api", "FOUND  built-in proxy of api: denying all inbound connections", "JWT")
	m.expectWarnings("root", "service-intentions", "api",
		`"Sources":[{"Name":"caller","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/a"},`+requireJWT+`}]}]`, onAPI+"Permissions[0]")
	m.expectWarnings("root", "service-intentions", "api", byPath)
	m.expectWarnings("root", "service-intentions", "raw", byPath, "built-in proxy of raw: ...set the protocol to http")
	m.expectOutput(1, "troubleshoot service -token=root raw", "FOUND  built-in proxy of raw: ", "set the protocol to http")
	m.expectWarnings("root", "service-intentions", "raw", `"Sources":[{"Name":"caller","Action":"allow"}]`)
	m.expectWarnings("root", "service-intentions", "*", allowWithJWT, "built-in proxy of solo: ...JWT") // the others have their own intention

	m.expectWarnings("root", "service-defaults", "api", extension, onAPI+"the extension builtin/lua")
	m.expectOutput(1, "troubleshoot service -token=root api", "the extension builtin/lua")
	m.expectWarnings("root", "service-defaults", "api", `"UpstreamConfig":{"Overrides":[{"Name":"db","EnvoyClusterJSON":"{}"}]}`, onAPI+"upstream db")
	m.expectOutput(1, "troubleshoot service -token=root api", "upstream db", "envoy_cluster_json")
	m.expectWarnings("root", "service-defaults", "api", `"UpstreamConfig":{"Overrides":[{"Name":"unused","EnvoyClusterJSON":"{}"}]}`)
	m.expectWarnings("root", "service-defaults", "api", `"RateLimits":{"InstanceLevel":{"RequestsPerSecond":5}}`, onAPI+"ignoring RateLimits")
	m.expectOutput(0, "troubleshoot service -token=root api", "note   built-in proxy of api: ignoring RateLimits")

	m.expectWarnings("root", "proxy-defaults", "global", `"Config":{"protocol":"http","envoy_public_listener_json":"{}"}`,
		onAPI+"envoy_public_listener_json", "built-in proxy of raw: ...envoy_public_listener_json")
	m.expectWarnings("root", "proxy-defaults", "global", `"Config":{"protocol":"http"},`+extension, onAPI, "built-in proxy of raw", "built-in proxy of solo")
	m.expectWarnings("root", "proxy-defaults", "global", `"Config":{"protocol":"http"}`)

	withoutNodes := m.tokenWithRules("without-nodes", `service "api" { policy = "write" intentions = "write" }`)
	m.expectWarnings(withoutNodes, "service-intentions", "api", allowWithJWT, "if this entry applies to a built-in proxy: ...JWT")
	m.expectWarnings(withoutNodes, "service-intentions", "api", byPath)
}

func TestReadOnlyTokenCannotMarkASidecar(t *testing.T) {
	t.Parallel()
	m := newWarningMesh(t)
	watch := func(service, token string, flags ...string) {
		var read struct{ ContentHash string }
		query := url.Values{"wait": {"10ms"}}
		for _, flag := range flags {
			query.Set(flag, "")
		}
		for blocked := false; !blocked; { // central configuration may still change the registration
			query.Set("hash", read.ContentHash)
			request := apiclient.Request{Method: http.MethodGet, Path: "/v1/agent/service/" + service + "-sidecar-proxy", Query: query, Token: token}
			m.must(m.api.Call(t.Context(), request, &read))
			blocked = read.ContentHash == query.Get("hash")
		}
	}
	for _, service := range []string{"read", "plain", "written"} {
		m.registerSidecar(service, "")
	}
	token := m.tokenWithRules("reader", `service_prefix "" { policy = "read" } service "written" { policy = "write" }`)
	watch("read", token, "envoy-extensions")
	watch("plain", "root")
	watch("written", token, "envoy-extensions")
	m.awaitProxyMark("written")
	for _, service := range []string{"read", "plain"} {
		if mark := m.proxyMark(service); mark != "" {
			t.Errorf("the sidecar of %s is marked as %q", service, mark)
		}
	}
}

func TestRoutesThatTheProxyFailsAreReported(t *testing.T) {
	t.Parallel()
	m := newWarningMesh(t)
	const variable = `"Routes":[{"Destination":{"RequestHeaders":{"Set":{"client":"%DOWNSTREAM_REMOTE_ADDRESS%"}}}}]`
	m.expectWarnings("root", "service-router", "api", variable)
	m.registeredUpstream("api", "", "-token=root")
	m.awaitProxyMark("web")
	m.expectWarnings("root", "service-router", "api", `"Routes":[{"Destination":{"RequestHeaders":{"Set":{"share":"100%%"}}}}]`)
	m.expectWarnings("root", "service-router", "api", variable, "if this entry applies to a built-in proxy: failing requests: route 0 of api")
	_, stdout, _ := m.lictor("troubleshoot", "service", "-token=root", "web")
	if !strings.Contains(stdout, "built-in proxy of web: failing requests: route 0 of api") {
		t.Errorf("troubleshoot service:\n%s", stdout)
	}
}
