package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

const lenientACLConfig = aclDenyConfig + ` acl { enable_strict_permissions = false }`

// tokenWithRules creates a policy and a token for it, and returns the token's secret.
func tokenWithRules(c *Cluster, name, rules string) string {
	c.Helper()
	policy := fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules)
	c.Eventually("the policy is created", func() bool { return c.Leader().Request("PUT", "/v1/acl/policy", policy).OK() })
	var token struct{ SecretID string }
	response := c.Leader().Request("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name))
	if err := json.Unmarshal([]byte(response.Body), &token); err != nil {
		c.Fatalf("create token: %d %s", response.Status, response.Body)
	}
	return token.SecretID
}

const webRules = `service_prefix "web" { policy = "write" } node_prefix "" { policy = "write" } service_prefix "" { policy = "read" }`

// overrideRequests returns the path and body of requests that each put an override into the Envoy configuration of web.
func overrideRequests() (requests [][2]string) {
	for i, override := range []string{
		`"Config": {"envoy_extra_static_listeners_json": "{}"}`,
		`"Config": {"EnvoyPublicListenerJSON": "{}"}`,
		`"Config": {"envoy_bootstrap_json_tpl": "{}"}`,
		`"Config": {"envoy_local_cluster_jſon": "{}"}`, // encoding/json matches this key too
		`"Upstreams": [{"DestinationName": "db", "LocalBindPort": 9000, "Config": {"envoy_cluster_json": "{}"}}]`,
		`"EnvoyExtensions": [{"Name": "builtin/lua", "Arguments": {"Listener": "inbound", "Script": "x"}}]`,
	} {
		proxy := `"Kind": "connect-proxy", "Port": 1, "Proxy": {"DestinationServiceName": "web", ` + override + `}`
		for _, r := range [][2]string{
			{"/v1/agent/service/register", `{"ID": "agent-%d", "Name": "web-proxy", ` + proxy + `}`},
			{"/v1/agent/service/register", `{"ID": "sidecar-%d", "Name": "web", "Connect": {"SidecarService": {"Proxy": {` + override + `}}}}`},
			{"/v1/catalog/register", `{"Node": "n", "Address": "10.1.1.1", "Service": {"ID": "catalog-%d", "Service": "web-proxy", ` + proxy + `}}`},
			{"/v1/txn", `[{"Service": {"Verb": "set", "Node": "n", "Service": {"ID": "txn-%d", "Service": "web-proxy", ` + proxy + `}}}]`},
		} {
			requests = append(requests, [2]string{r[0], fmt.Sprintf(r[1], i)})
		}
	}
	for _, settings := range []string{
		`"UpstreamConfig": {"Defaults": {"EnvoyListenerJSON": "{}"}}`,
		`"UpstreamConfig": {"Overrides": [{"Name": "db", "EnvoyClusterJSON": "{}"}]}`,
		`"EnvoyExtensions": [{"Name": "builtin/lua", "Arguments": {"ProxyType": "connect-proxy", "Listener": "inbound", "Script": "x"}}]`,
	} {
		requests = append(requests, [2]string{"/v1/config", `{"Kind": "service-defaults", "Name": "web", ` + settings + `}`})
	}
	return requests
}

func TestEnvoyOverridesNeedMeshWriteOnlyWithStrictPermissions(t *testing.T) {
	t.Parallel()
	for _, config := range []string{lenientACLConfig, aclDenyConfig} {
		Run(t, 1, 0, config, func(c *Cluster) {
			web, mesh := tokenWithRules(c, "web", webRules), tokenWithRules(c, "mesh", webRules+` mesh = "write"`)
			c.Leader().Request("PUT", "/v1/catalog/register", `{"Node": "n", "Address": "10.1.1.1"}`)
			for _, r := range overrideRequests() {
				got := c.Leader().Request("PUT", r[0]+"?token="+web, r[1])
				if config == aclDenyConfig {
					if got.OK() || !strings.Contains(got.Body, "mesh:write") {
						t.Errorf("service:write alone: %s %s: %d %s", r[0], r[1], got.Status, got.Body)
					}
					got = c.Leader().Request("PUT", r[0]+"?token="+mesh, r[1])
				}
				if !got.OK() {
					t.Errorf("%s %s: %d %s", r[0], r[1], got.Status, got.Body)
				}
			}
		})
	}
}

// Agents merge the central defaults into their proxies and sync the result with the service's token.
func TestStrictPermissionsAllowStoredAndCentralOverrides(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		web, server := tokenWithRules(c, "web", webRules), c.Leader()
		put := func(token, path, body string) {
			t.Helper()
			if got := server.Request("PUT", path+"?token="+token, body); !got.OK() {
				t.Fatalf("%s %s: %d %s", path, body, got.Status, got.Body)
			}
		}
		const defaults = `{"Kind": "service-defaults", "Name": "web", "UpstreamConfig": {"Defaults": {"EnvoyClusterJSON": "{}"}}`
		put(managementToken, "/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"envoy_local_cluster_json": "{}"}}`)
		put(managementToken, "/v1/config", defaults+`}`)
		put(web, "/v1/config", defaults+`, "Protocol": "http"}`)
		put(web, "/v1/agent/service/register",
			`{"Name": "web", "Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "db", "LocalBindPort": 9000}]}}}}`)
		c.Eventually("the merged sidecar is in the catalog", func() bool {
			instances := server.Get("/v1/catalog/service/web-sidecar-proxy")
			return strings.Contains(instances, "envoy_local_cluster_json") && strings.Contains(instances, "envoy_cluster_json")
		})
		put(web, "/v1/agent/service/register", `{"Name": "web-sidecar-proxy", "Kind": "connect-proxy", "Port": 21000,
			"Proxy": {"DestinationServiceName": "web", "Config": {"envoy_local_cluster_json": "{}"}}}`) // as read from the agent

		const proxy = `{"Node": "n", "Address": "10.1.1.1", "Service": {"Service": "web-proxy", "Kind": "connect-proxy", "Port": %d,
			"Proxy": {"DestinationServiceName": "web", "Config": {"envoy_local_cluster_json": %q}}}}`
		put(managementToken, "/v1/catalog/register", fmt.Sprintf(proxy, 1, `{"a": 1}`))
		put(web, "/v1/catalog/register", fmt.Sprintf(proxy, 2, `{"a": 1}`))
		if got := server.Request("PUT", "/v1/catalog/register?token="+web, fmt.Sprintf(proxy, 2, `{"a": 2}`)); got.Status != http.StatusForbidden {
			t.Errorf("changing the override: %d %s", got.Status, got.Body)
		}
	})
}

func TestStrictPermissionsAllowPlainTracingAndARepeatedSidecar(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		web := tokenWithRules(c, "web", webRules)
		const sidecar = `{"Name": "web", "Connect": {"SidecarService": {"Proxy": {"Config": {%q: %q}}}}}`
		for i, step := range []struct {
			token, key, value string
			want              int
		}{
			{web, "envoy_tracing_json", `{"http": {"typed_config": {"@type": "type.googleapis.com/envoy.config.trace.v3.ZipkinConfig"}}}`, http.StatusOK},
			{managementToken, "envoy_public_listener_json", `{"name": "a"}`, http.StatusOK},
			{web, "envoy_public_listener_json", `{"name": "a"}`, http.StatusOK},
			{web, "envoy_public_listener_json", `{"name": "b"}`, http.StatusForbidden},
		} {
			got := c.Leader().Request("PUT", "/v1/agent/service/register?token="+step.token, fmt.Sprintf(sidecar, step.key, step.value))
			if got.Status != step.want {
				t.Errorf("step %d: got %d %s, want %d", i, got.Status, got.Body, step.want)
			}
		}
	})
}

func TestOmittingClientAsksTheServersBeforeItAcceptsAnOverride(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		const sidecar = `{"Name": "cart", "Connect": {"SidecarService": {"Proxy": {"Config": {"envoy_public_listener_json": "{}"}}}}}`
		owner := client.registerCart()
		client.wantAgentWrite(http.StatusForbidden, owner, "service/register", sidecar)
		client.wantAgentWrite(http.StatusOK, managementToken, "service/register", sidecar)
		client.wantAgentWrite(http.StatusOK, owner, "service/register", sidecar)
	})
}

// Whoever writes an agent's files controls its proxies already, so the sidecar must not be missing from discovery.
func TestProxyInAFileReachesTheCatalogWithoutItsOverrides(t *testing.T) {
	t.Parallel()
	const secret = "aaaaaaaa-0000-4000-8000-0000000000bb"
	const service = ` service { name = "web" token = "` + secret + `"
		connect { sidecar_service { proxy { config { protocol = "http" envoy_public_listener_json = "{}" } } } } }`
	Run(t, 1, 0, aclDenyConfig+service, func(c *Cluster) {
		server := c.Leader()
		tokenWithRules(c, "web", webRules)
		server.Request("PUT", "/v1/acl/token", `{"SecretID": "`+secret+`", "Policies": [{"Name": "web"}]}`)
		c.Eventually("the sidecar is in the catalog", func() bool {
			return strings.Contains(server.Get("/v1/catalog/service/web-sidecar-proxy"), `"protocol"`)
		})
		if got := server.Get("/v1/catalog/service/web-sidecar-proxy"); strings.Contains(got, "envoy_public_listener_json") {
			t.Errorf("the catalog has the override: %s", got)
		}
		if got := server.Get("/v1/agent/service/web-sidecar-proxy"); !strings.Contains(got, "envoy_public_listener_json") {
			t.Errorf("the agent has lost the override: %s", got)
		}
	})
}

func TestStrictPermissionsProtectTheIDOfAFailedNode(t *testing.T) {
	t.Parallel()
	const id = `"ID": "aaaaaaaa-0000-4000-8000-000000000001", "Address": "10.1.1.1"`
	for config, want := range map[string]int{lenientACLConfig: http.StatusOK, aclDenyConfig: http.StatusForbidden} {
		Run(t, 1, 0, config, func(c *Cluster) {
			token := tokenWithRules(c, "other", `node "other" { policy = "write" }`)
			failed := `{"Node": "failed", ` + id + `, "Check": {"CheckID": "serfHealth", "Status": "critical"}}`
			if got := c.Leader().Request("PUT", "/v1/catalog/register", failed); !got.OK() {
				t.Fatalf("%d %s", got.Status, got.Body)
			}
			if got := c.Leader().Request("PUT", "/v1/catalog/register?token="+token, `{"Node": "other", `+id+`}`); got.Status != want {
				t.Errorf("got %d %s, want %d", got.Status, got.Body, want)
			}
		})
	}
}
