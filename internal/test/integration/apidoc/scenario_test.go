package apidoc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/test/kit/fakeoidc"
)

const managementToken = "00000000-aaaa-4aaa-8aaa-000000000001"

const serverConfig = `
	node_name = "n1" node_meta { rack = "a" } encrypt = "MDEyMzQ1Njc4OWFiY2RlZg=="
	acl { enabled = true default_policy = "deny" }
	telemetry { prometheus_retention_time = "1m" } performance { leave_drain_time = "1ms" }
	consul { coordinate { update_period = "10ms" } }`

// fakePrometheus starts a server that reports traffic for web and one upstream, and returns the configuration that uses it.
func fakePrometheus(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status": "success", "data": {"result": [
			{"metric": {"term": "service responses"}, "value": [1, "2"], "values": [[1, "2"]]},
			{"metric": {"term": "upstream connections", "source": "web", "upstream": "db"}, "value": [1, "2"]}]}}`)
	}))
	t.Cleanup(s.Close)
	return fmt.Sprintf("\nui_config { service_metrics = true metrics_proxy { base_url = %q } }", s.URL)
}

// runScenario fills the server with data and calls every operation. Later parts use the data of earlier ones.
func (c *contract) runScenario() {
	c.bootstrap()
	c.agentRegistrations()
	c.configEntries()
	c.catalog()
	c.keysAndSessions()
	c.keyHistory()
	c.queriesAndEvents()
	c.intentions()
	c.certificates()
	c.peering()
	c.internalEndpoints()
	c.tokensAndPolicies()
	c.logins()
	c.operator()
	c.enrollment()
	c.agentLifecycle()
}

// get reads each target.
func (c *contract) get(targets ...string) {
	c.t.Helper()
	for _, target := range targets {
		c.do("GET " + target)
	}
}

func (c *contract) bootstrap() {
	c.expect(http.StatusOK, c.request("PUT /v1/acl/bootstrap", `{"BootstrapSecret": "`+managementToken+`"}`).as("anonymous"))
	c.do("PUT /v1/agent/token/agent", `{"Token": "`+managementToken+`"}`)
	c.awaitText("/v1/health/node/n1", "serfHealth")
}

func (c *contract) agentRegistrations() {
	c.do("PUT /v1/agent/service/register?replace-existing-checks", `{"Name": "web", "Tags": ["v1"], "Port": 80, "Meta": {"team": "a"},
		"TaggedAddresses": {"wan": {"Address": "192.0.2.1", "Port": 80}}, "Weights": {"Passing": 2, "Warning": 1},
		"Check": {"CheckID": "ttl", "TTL": "1h", "Status": "passing"},
		"Connect": {"SidecarService": {"Check": {"TTL": "1h", "Status": "passing"},
			"Proxy": {"Config": {"protocol": "http"}, "Upstreams": [{"DestinationName": "db", "LocalBindPort": 5432}]}}}}`)
	c.do("PUT /v1/agent/service/register", `{"Name": "edge", "Kind": "ingress-gateway", "Port": 8080}`)
	c.do("PUT /v1/agent/service/register", `{"Name": "old", "Port": 81}`)
	c.do("PUT /v1/agent/check/register", `{"ID": "disk", "Name": "Disk", "TTL": "1h", "Status": "passing"}`)
	c.get("/v1/agent/services", "/v1/agent/checks", "/v1/agent/service/web-sidecar-proxy?envoy-extensions&access-logs")
	for _, state := range []struct {
		request string
		status  int
	}{
		{"PUT /v1/agent/check/warn/ttl?note=slow", http.StatusTooManyRequests},
		{"PUT /v1/agent/check/fail/ttl", http.StatusServiceUnavailable},
		{"PUT /v1/agent/check/pass/ttl", http.StatusOK},
	} {
		c.do(state.request)
		c.expect(state.status, c.request("GET /v1/agent/health/service/id/web"))
		c.expect(state.status, c.request("GET /v1/agent/health/service/name/web"))
	}
	c.get("/v1/agent/health/service/name/web?format=text")
	c.expect(http.StatusNotFound, c.request("GET /v1/agent/health/service/name/missing"))
	c.do("PUT /v1/agent/check/update/ttl", `{"Status": "passing", "Output": "fine"}`)
	c.do("PUT /v1/agent/service/maintenance/old?enable=true&reason=upgrade&expect-node=n1")
	c.do("PUT /v1/agent/maintenance?enable=false")
	c.do("PUT /v1/agent/check/deregister/disk")
	c.do("PUT /v1/agent/service/deregister/old")
	c.awaitText("/v1/health/connect/web?passing", "web-sidecar-proxy")
	c.awaitText("/v1/catalog/service/edge", "edge")
}

func (c *contract) configEntries() {
	for _, entry := range []struct{ kind, name, fields string }{
		{"proxy-defaults", "global", `"Config": {"protocol": "http"}, "MeshGateway": {"Mode": "local"}`},
		{"service-defaults", "web", `"Protocol": "http", "UpstreamConfig": {"Defaults": {"PassiveHealthCheck": {"Interval": "5s"}}}`},
		{"service-resolver", "web", `"ConnectTimeout": "3s", "Subsets": {"v1": {"OnlyPassing": true}}, "Failover": {"*": {"Service": "db"}}`},
		{"service-splitter", "web", `"Splits": [{"Weight": 90, "ServiceSubset": "v1"}, {"Weight": 10, "Service": "db"}]`},
		{"service-router", "web", `"Routes": [{"Match": {"HTTP": {"PathPrefix": "/db"}}, "Destination": {"Service": "db", "RequestTimeout": "2s"}}]`},
		{"service-intentions", "web", `"Sources": [{"Name": "edge", "Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/"}}]}]`},
		{"ingress-gateway", "edge", `"Listeners": [{"Port": 8443, "Protocol": "http", "Services": [{"Name": "web"}]}]`},
		{"terminating-gateway", "exit", `"Services": [{"Name": "legacy", "SNI": "legacy.example.com"}]`},
		{"exported-services", "default", `"Services": [{"Name": "web", "Consumers": [{"Peer": "far"}]}]`},
		{"api-gateway", "api", `"Listeners": [{"Name": "http", "Port": 8081, "Protocol": "http"}]`},
		{"http-route", "site", `"Parents": [{"Name": "api"}], "Rules": [{"Services": [{"Name": "web"}]}]`},
		{"tcp-route", "raw", `"Parents": [{"Name": "api"}]`},
		{"file-system-certificate", "site", `"Certificate": "cert.pem", "PrivateKey": "key.pem"`},
		{"jwt-provider", "sso", `"Issuer": "sso", "JSONWebKeySet": {"Local": {"Filename": "jwks.json"}}`},
	} {
		c.do("PUT /v1/config", fmt.Sprintf(`{"Kind": %q, "Name": %q, %s}`, entry.kind, entry.name, entry.fields))
		if entry.kind != "proxy-defaults" { // which any token may read
			c.get("/v1/config/" + entry.kind + "/" + entry.name)
		}
	}
	c.get("/v1/config/service-defaults", "/v1/exported-services", "/v1/discovery-chain/web?compile-dc=dc1")
	c.do("POST /v1/discovery-chain/web", `{"OverrideProtocol": "tcp", "OverrideConnectTimeout": "1s", "OverrideMeshGateway": {"Mode": "remote"}}`)
	c.do("DELETE /v1/config/tcp-route/raw?cas=1")
	c.do("DELETE /v1/config/tcp-route/raw")
}

func (c *contract) catalog() {
	c.do("PUT /v1/catalog/register", `{"Node": "n2", "Address": "192.0.2.2", "NodeMeta": {"rack": "b"}, "Locality": {"Region": "eu"},
		"Service": {"Service": "db", "Tags": ["primary"], "Ports": [{"Name": "sql", "Port": 5432, "Default": true}], "Connect": {"Native": true}},
		"Checks": [{"CheckID": "sql", "Name": "SQL", "ServiceID": "db", "Status": "passing", "Definition": {"TTL": "10s"}}]}`)
	c.do("PUT /v1/catalog/maintenance/n2?enable=true&reason=disk")
	c.do("PUT /v1/catalog/maintenance/n2?enable=false")
	c.do("PUT /v1/coordinate/update", `{"Node": "n2", "Coord": {"Vec": [0, 0, 0, 0, 0, 0, 0, 0], "Error": 1.5, "Height": 0.1}}`)
	c.awaitText("/v1/coordinate/nodes", "n2")
	c.get("/v1/coordinate/datacenters", "/v1/coordinate/nodes", "/v1/coordinate/node/n2",
		"/v1/catalog/datacenters", "/v1/catalog/nodes?near=_agent&node-meta=rack:b", "/v1/catalog/services", "/v1/catalog/service/db?tag=primary",
		"/v1/catalog/connect/web?merge-central-config", "/v1/catalog/node/n1", "/v1/catalog/node-services/n1", "/v1/catalog/gateway-services/edge",
		"/v1/health/service/db?passing", "/v1/health/connect/web", "/v1/health/ingress/web", "/v1/health/checks/db", "/v1/health/node/n1",
		"/v1/health/state/any", "/v1/health/history?service=db&since=1h&limit=10")
	c.do("PUT /v1/catalog/deregister", `{"Node": "n2", "CheckID": "sql"}`)
}

func (c *contract) keysAndSessions() {
	c.do("PUT /v1/kv-history/settings/app/", `{"MaxRevisions": 5}`)
	c.save("session", "ID", c.do("PUT /v1/session/create", `{"Name": "lock", "TTL": "1m", "LockDelay": "1s", "Behavior": "release"}`))
	c.do("PUT /v1/kv/app/a?flags=7&note=first&cas=0", "one")
	c.do("PUT /v1/kv/app/lock?acquire=$session&ttl=1h", "mine")
	c.get("/v1/kv/app/a", "/v1/kv/app/a?raw", "/v1/kv-list/app/?separator=/", "/v1/kv-search/app/?q=one&limit=5",
		"/v1/session/info/$session", "/v1/session/list", "/v1/session/node/n1", "/v1/watch?key=app/a&service=web&passing")
	c.get("/v1/kv/app/?recurse", "/v1/kv/app/?keys&separator=/")
	c.do("PUT /v1/session/renew/$session")
	c.do("PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "app/b", "Value": "dHdv"}}, {"Node": {"Verb": "get", "Node": {"Node": "n2"}}},
		{"Service": {"Verb": "set", "Node": "n2", "Service": {"ID": "cache", "Service": "cache"}}},
		{"Check": {"Verb": "set", "Check": {"Node": "n2", "CheckID": "ping", "Name": "Ping", "Status": "passing"}}}]`)
	c.do("PUT /v1/txn?consistent", `[{"KV": {"Verb": "check-not-exists", "Key": "app/missing"}}]`)
	c.expect(http.StatusConflict, c.request("PUT /v1/txn", `[{"KV": {"Verb": "cas", "Key": "app/b", "Index": 1}}]`))
	c.do("PUT /v1/session/destroy/$session")
}

func (c *contract) keyHistory() {
	c.save("revision", "ModifyIndex", c.do("GET /v1/kv/app/a?history"))
	c.do("DELETE /v1/kv/app/a")
	c.get("/v1/kv/app/a?revision=$revision", "/v1/kv-history/settings", "/v1/kv-history/deleted/app/", "/v1/kv-history/plan/app/?to=$revision&live=skip")
	c.do("PUT /v1/kv-history/rollback/app/a?revision=$revision&cas=0")
	c.do("PUT /v1/kv-history/apply", `{"Changes": [{"Key": "app/b", "Action": "delete", "ModifyIndex": 1}]}`)
	c.do("DELETE /v1/kv-history/revisions/app/?recurse")
	c.do("DELETE /v1/kv-history/settings/app/")
}

func (c *contract) queriesAndEvents() {
	const query = `{"Name": "nearest", "Service": {"Service": "web", "Failover": {"NearestN": 1}}, "DNS": {"TTL": "5s"}}`
	c.save("query", "ID", c.do("POST /v1/query", query))
	c.do("PUT /v1/query/$query", query)
	c.awaitText("/v1/health/service/web?passing", "web")
	c.get("/v1/query", "/v1/query/$query", "/v1/query/nearest/execute?limit=1&near=_agent", "/v1/query/nearest/explain")
	c.do("DELETE /v1/query/$query")

	c.do("PUT /v1/event/fire/deploy?node=n1", "v2")
	c.awaitText("/v1/event/list", "deploy")
	c.get("/v1/event/list?name=deploy")
}

func (c *contract) intentions() {
	const legacy = `{"SourceName": "web", "DestinationName": "cache", "Action": "allow", "Meta": {"team": "a"}}`
	c.save("intention", "ID", c.do("POST /v1/connect/intentions", legacy))
	c.do("PUT /v1/connect/intentions/$intention", legacy)
	c.do("PUT /v1/connect/intentions/exact?source=web&destination=db", `{"Action": "allow"}`)
	c.get("/v1/connect/intentions", "/v1/connect/intentions/$intention", "/v1/connect/intentions/exact?source=edge&destination=web",
		"/v1/connect/intentions/check?source=web&destination=db", "/v1/connect/intentions/match?by=destination&name=web&name=db")
	c.do("POST /v1/agent/connect/authorize", `{"Target": "db", "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/web"}`)
	c.do("DELETE /v1/connect/intentions/$intention")
	c.do("DELETE /v1/connect/intentions/exact?source=web&destination=db")
}

func (c *contract) certificates() {
	c.do("PUT /v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"LeafCertTTL": "48h"}}`)
	c.get("/v1/connect/ca/configuration", "/v1/connect/ca/roots", "/v1/connect/ca/roots?pem=true", "/v1/agent/connect/ca/roots", "/v1/agent/connect/ca/leaf/web")
	c.save("root", "ActiveRootID", c.do("GET /v1/connect/ca/roots"))
	c.do("PUT /v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"PrivateKeyBits": 384}}`)
	c.get("/v1/operator/ca/roots")
	c.do("POST /v1/operator/ca/trial", `{}`)
	c.do("DELETE /v1/operator/ca/roots/$root?force")
}

func (c *contract) peering() {
	far := startServer(c.t, `node_name = "f1" datacenter = "far"`)
	invite := request{method: "POST", target: "/v1/peering/token", body: `{"PeerName": "near", "Mesh": true}`}
	c.save("invitation", "PeeringToken", far.await(invite, "PeeringToken"))
	c.do("POST /v1/peering/establish", `{"PeerName": "far", "PeeringToken": "$invitation", "Meta": {"env": "test"}, "Mesh": true}`)
	c.do("POST /v1/peering/token", `{"PeerName": "other"}`)
	c.awaitText("/v1/peering/far", "ACTIVE")
	c.get("/v1/peerings", "/v1/peering/far", "/v1/internal/ui/exported-services?peer=far")
	c.do("DELETE /v1/peering/far")
}

func (c *contract) internalEndpoints() {
	c.get("/v1/internal/ui/services/page?sort=-instances", "/v1/internal/ui/nodes/page?search=n1", "/v1/internal/ui/service/web?list=instances&limit=1")
	c.get("/v1/internal/ui/services?instance-health", "/v1/internal/ui/nodes", "/v1/internal/ui/node/n1", "/v1/internal/ui/catalog-overview",
		"/v1/internal/ui/service-topology/web?kind=", "/v1/internal/ui/gateway-services-nodes/edge", "/v1/internal/ui/gateway-intentions/edge")
	c.get("/v1/internal/ui/service-metrics/web")
	c.do("PUT /v1/internal/service-virtual-ip", `{"Service": "db", "ManualVIPs": ["10.0.0.1"]}`)
	c.do("PUT /v1/internal/service-virtual-ip", `{"Service": "web", "ManualVIPs": ["10.0.0.1"]}`)
	c.expect(http.StatusNotFound, c.request("GET /v1/internal/ui/metrics-proxy/query"))
	for _, path := range []string{"federation-state/dc1", "federation-states", "federation-states/mesh-gateways"} {
		if got := c.send(c.request("GET /v1/internal/" + path)); got.status != http.StatusNotImplemented {
			c.t.Errorf("%s without gateway federation: %v", path, got)
		}
	}
}

// federationStates needs a server with gateway federation.
func (c *contract) federationStates() {
	c.bootstrap()
	c.do("PUT /v1/catalog/register", `{"Node": "g", "Address": "10.0.0.9", "Service": {"Kind": "mesh-gateway", "Service": "border", "Port": 8443}}`)
	c.await(request{method: "GET", target: "/v1/internal/federation-states"}.as(c.tokenWith("`operator:read`")), "border")
	c.get("/v1/internal/federation-state/dc1", "/v1/internal/federation-states", "/v1/internal/federation-states/mesh-gateways")
	c.do("DELETE /v1/operator/federation-state/dc2")
}

func (c *contract) tokensAndPolicies() {
	const (
		policy = `{"Name": "app", "Description": "Reads", "Rules": "key_prefix \"app/\" { policy = \"read\" }", "Datacenters": ["dc1"]}`
		role   = `{"Name": "app", "Policies": [{"Name": "app"}], "ServiceIdentities": [{"ServiceName": "web"}]}`
		links  = `"Roles": [{"Name": "app"}], "NodeIdentities": [{"NodeName": "n1", "Datacenter": "dc1"}],
			"TemplatedPolicies": [{"TemplateName": "builtin/service", "TemplateVariables": {"name": "db"}}]`
	)
	c.save("policy", "ID", c.do("PUT /v1/acl/policy", policy))
	c.save("role", "ID", c.do("PUT /v1/acl/role", role))
	c.save("token", "AccessorID", c.do("PUT /v1/acl/token", `{"ExpirationTTL": "1h", `, links, `}`))
	c.do("PUT /v1/acl/policy/$policy", policy)
	c.do("PUT /v1/acl/role/$role", role)
	c.do("PUT /v1/acl/token/$token", `{"Description": "App", `, links, `}`)
	c.do("PUT /v1/acl/token/$token/clone", `{"Description": "Copy"}`)
	c.get("/v1/acl/policies", "/v1/acl/policy/$policy", "/v1/acl/policy/name/app", "/v1/acl/roles?policy=$policy", "/v1/acl/role/$role", "/v1/acl/role/name/app",
		"/v1/acl/tokens", "/v1/acl/token/self", "/v1/acl/token/$token", "/v1/acl/token/$token?expanded", "/v1/acl/replication",
		"/v1/acl/templated-policies", "/v1/acl/templated-policy/name/builtin/service")
	c.do("POST /v1/acl/templated-policy/preview/builtin/service", `{"name": "web"}`)
	c.do("POST /v1/acl/explain", `{"AccessorID": "$token", "Resource": "key", "Name": "app/a", "Access": "write"}`)
	c.do("POST /v1/internal/acl/authorize", `[{"Resource": "key", "Segment": "app/", "Access": "write-any"}]`)
	c.do("DELETE /v1/acl/token/$token")
	c.do("DELETE /v1/acl/role/$role")
	c.do("DELETE /v1/acl/policy/$policy")
}

func (c *contract) logins() {
	publicKey, credential := c.newJWT()
	method := `{"Name": "ci", "Type": "jwt", "MaxTokenTTL": "1h", "Config": {"JWTValidationPubKeys": [` + strconv.Quote(publicKey) + `],
		"JWTSupportedAlgs": ["ES256"]}}`
	const rule = `{"AuthMethod": "ci", "BindType": "service", "BindName": "web"}`
	c.do("PUT /v1/acl/auth-method", method)
	c.do("PUT /v1/acl/auth-method/ci", method)
	c.save("rule", "ID", c.do("PUT /v1/acl/binding-rule", rule))
	c.do("PUT /v1/acl/binding-rule/$rule", rule)
	c.get("/v1/acl/auth-methods", "/v1/acl/auth-method/ci", "/v1/acl/binding-rules?authmethod=ci", "/v1/acl/binding-rule/$rule")
	c.save("login", "SecretID", c.do("POST /v1/acl/login", `{"AuthMethod": "ci", "BearerToken": "`, credential, `", "Meta": {"job": "1"}}`))
	c.expect(http.StatusOK, c.request("POST /v1/acl/logout").as(c.vars["login"]))
	c.do("DELETE /v1/acl/binding-rule/$rule")
	c.do("DELETE /v1/acl/auth-method/ci")

	const redirect = "http://localhost:8550/oidc/callback"
	c.do("PUT /v1/acl/auth-method", fmt.Sprintf(`{"Name": "sso", "Type": "oidc", "Config": {"OIDCDiscoveryURL": %q,
		"OIDCClientID": %q, "OIDCClientSecret": %q, "AllowedRedirectURIs": [%q]}}`, fakeoidc.New(c.t).URL, fakeoidc.ClientID, fakeoidc.ClientSecret, redirect))
	c.do("PUT /v1/acl/binding-rule", `{"AuthMethod": "sso", "BindType": "service", "BindName": "web"}`)
	c.get("/v1/internal/ui/oidc-auth-methods")
	c.save("url", "AuthURL", c.do("POST /v1/acl/oidc/auth-url", `{"AuthMethod": "sso", "RedirectURI": "`, redirect, `", "ClientNonce": "n"}`))
	reply := fakeoidc.Browse(c.t, c.vars["url"]).Query()
	c.do("POST /v1/acl/oidc/callback", fmt.Sprintf(`{"AuthMethod": "sso", "State": %q, "Code": %q, "ClientNonce": "n"}`, reply.Get("state"), reply.Get("code")))
}

// newJWT returns a public key in PEM, and a JWT that it verifies.
func (c *contract) newJWT() (publicKey, signed string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		c.t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		c.t.Fatal(err)
	}
	claims := jwt.MapClaims{"sub": "job", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	signed, err = jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(key)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), signed
}

func (c *contract) operator() {
	const key = `{"Key": "ZmVkY2JhOTg3NjU0MzIxMA=="}`
	c.do("POST /v1/operator/keyring?relay-factor=1", key)
	c.do("PUT /v1/operator/keyring", key)
	c.do("DELETE /v1/operator/keyring", `{"Key": "MDEyMzQ1Njc4OWFiY2RlZg=="}`)
	c.do("PUT /v1/operator/autopilot/configuration", `{"CleanupDeadServers": true, "ServerStabilizationTime": "1s"}`)
	c.do("POST /v1/operator/upgrade/finalize")
	c.do("PUT /v1/operator/quota/app", `{"KeyPrefix": "app/", "MaxKeys": 100}`)
	c.do("POST /v1/operator/verify")
	c.awaitText("/v1/operator/autopilot/health", "n1")
	c.get("/v1/status/leader", "/v1/status/peers", "/v1/operator/raft/configuration?stale", "/v1/operator/keyring",
		"/v1/operator/autopilot/configuration", "/v1/operator/autopilot/health", "/v1/operator/autopilot/state",
		"/v1/operator/usage?global", "/v1/operator/top?sort=writes&limit=3", "/v1/operator/server-checks", "/v1/operator/quota", "/v1/operator/quota/app",
		"/v1/operator/verify", "/v1/operator/kv-replication", "/v1/operator/gateway-federation", "/v1/operator/upgrade")
	c.do("DELETE /v1/operator/quota/app")
	c.expect(http.StatusBadRequest, c.request("POST /v1/operator/gateway-federation/enable"))
	c.expect(http.StatusBadRequest, c.request("POST /v1/operator/accept-source?source=dc2"))
	c.expect(http.StatusInternalServerError, c.request("DELETE /v1/operator/raft/peer?id=unknown"))
	c.expect(http.StatusInternalServerError, c.request("POST /v1/operator/raft/transfer-leader"))

	for _, format := range []string{"lictor", "consul"} {
		snapshot := c.do("GET /v1/snapshot?format=" + format)
		c.expect(http.StatusOK, request{method: "PUT", target: "/v1/snapshot", body: snapshot.body})
	}
	c.do("GET /v1/snapshot?format=consul&consul-version=1.16.4")
}

func (c *contract) agentLifecycle() {
	c.get("/v1/agent/problems?log")
	c.expect(http.StatusOK, c.request("GET /v1/agent/problems?tokens=web").as(c.tokenWith("`agent:read` and `service:read`")))
	c.get("/v1/agent/self", "/v1/agent/host", "/v1/agent/version", "/v1/agent/ready?voter", "/v1/agent/security", "/v1/agent/problems", "/v1/agent/at-rest",
		"/v1/agent/members?releases", "/v1/agent/metrics", "/v1/agent/metrics?format=prometheus", "/v1/agent/monitor?loglevel=debug&logjson")
	c.do("PUT /v1/agent/at-rest/rotate")
	c.do("PUT /v1/agent/reload")
	c.expect(http.StatusConflict, c.request("PUT /v1/agent/restart"))
	c.expect(http.StatusConflict, c.request("PUT /v1/agent/bootstrap?expect=3"))
	c.do("PUT /v1/agent/join/" + c.gossip)
	c.do("PUT /v1/agent/force-leave/gone?announce")
	c.do("PUT /v1/agent/leave")
}
