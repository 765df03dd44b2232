package agent

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"lictor/httpapi"
	"lictor/internal/test/kit/liveheap"
)

// advisories maps each class of vulnerability that has affected similar systems to the tests that guard against it.
var advisories = []struct {
	row   int
	title string
	tests []string // file and name
}{
	{1, "configured TLS is used", []string{"tls_test.go TestOutboundConnectionsUseTLS"}},
	{2, "a client certificate cannot act as a server certificate", []string{"tls_test.go TestServerPortAuthentication", "../internal/foundation/tlsconfig/tlsconfig_test.go TestSignedForClientsIsNoServer"}},
	{3, "the placeholder of a redacted secret is not a valid secret", []string{"advisories_test.go TestAdvisories", "../internal/acl/store/replicate_test.go TestWithheldSecrets", "../internal/test/integration/testcluster/replication_test.go TestReplicationTokenWithoutWrite"}},
	{4, "a recursive delete checks every key", []string{"advisories_test.go TestAdvisories"}},
	{5, "connections are limited", []string{"overload_test.go TestStalledConnections", "overload_test.go TestFlood", "badinput_test.go TestSlowHeaders", "badinput_test.go TestTooManyConnections"}},
	{6, "every endpoint checks the token", []string{"authorization_test.go TestEveryPathChecksACLs", "authorization_test.go TestSmokeEveryMethodChecksACLs"}},
	{7, "no config entry crashes a server", []string{"advisories_test.go TestAdvisory07ConfigEntries"}},
	{8, "a revocation in the primary datacenter reaches the others within the TTL", []string{"../internal/test/integration/testcluster/replication_test.go TestRevocationReachesTheSecondary", "../internal/test/integration/testcluster/replication_test.go TestGlobalTokensWithoutTokenReplication"}},
	{9, "a local token is valid only in its own datacenter", []string{"../internal/test/integration/testcluster/replication_test.go TestWritesInSecondary", "../internal/test/integration/testcluster/replication_test.go TestGlobalTokensWithoutTokenReplication"}},
	{10, "lookups of missing names do not exhaust memory", []string{"hardening_test.go TestMissingNamesUseBoundedMemory"}},
	{11, "replication does not rewrite unchanged rows", []string{"../internal/acl/store/replicate_test.go TestReplicationConverges", "../internal/test/integration/testcluster/replication_test.go TestSecondaryReplicatesPrimary"}},
	{12, "a raw value is not served as HTML", []string{"advisories_test.go TestAdvisories"}},
	{13, "responses contain no keys or tokens", []string{"advisories_test.go TestAdvisories"}},
	{14, "every request is audited", []string{"auditing_test.go TestAdvisory14EveryPathHasARecord"}},
	{15, "adding a deny intention never allows more", []string{"../internal/mesh/configentry/intention_test.go TestAddingDenyNeverAllowsMore"}},
	{16, "Raft and server RPCs require a server certificate", []string{"tls_test.go TestServerOnlyRPCs", "../internal/foundation/tlsconfig/tlsconfig_test.go TestIntermediates"}},
	{17, "a transaction needs the permissions of its operations", []string{"advisories_test.go TestAdvisory17TransactionsCheckACLs"}},
	{18, "no privilege escalation", []string{"advisories_test.go TestAdvisory18NoPrivilegeEscalation"}},
	{19, "no gateway entry crashes a server", []string{"advisories_test.go TestAdvisory19Gateways", "../internal/mesh/configentry/configentry_test.go FuzzParse"}},
	{20, "a check follows no redirect to another host", []string{"../health/http_test.go TestHTTPRedirectToAnotherHost"}},
	{21, "claims are not interpolated into expressions", []string{"../internal/acl/store/service_test.go FuzzSelector", "../internal/auth/jwt/claims_test.go FuzzParameters"}},
	{22, "a certificate has one name", []string{"../internal/mesh/ca/sign_test.go TestInvalidAgentCSRsAreRejected"}},
	{23, "UI and peer endpoints are filtered by ACLs", []string{"advisories_test.go TestAdvisory23UIEndpointsAreFiltered"}},
	{24, "peers cannot crash a server", []string{"advisories_test.go TestAdvisory24Peers"}},
	{25, "proxy extensions need write permission on the service", []string{"advisories_test.go TestAdvisory25Extensions"}},
	{26, "every response has a Content-Type", []string{"advisories_test.go TestAdvisory26ContentTypes"}},
	{27, "declared lengths are not trusted", []string{"badinput_test.go TestWrongContentLengths", "badinput_test.go TestEndlessBodies", "badinput_test.go TestWrongRPCLengths"}},
	{28, "event payloads are limited", []string{"badinput_test.go TestTooLargeBodies", "badinput_test.go TestEndlessBodies"}},
	{29, "key names allow no path traversal", []string{"badinput_test.go TestMalformedPaths", "advisories_test.go TestAdvisories"}},
	{30, "the API cannot make the agent read a file", []string{"advisories_test.go TestAdvisories"}},
	{31, "remote script checks are disabled by default", []string{"hardening_test.go TestRemoteScripts"}},
	{32, "cross-site requests are rejected", []string{"advisories_test.go TestAdvisories", "../httpapi/browser_test.go TestBrowsers"}},
	{33, "filters apply after ACLs, deny rules win, duplicate keys are rejected", []string{"hardening_test.go TestFiltersSeeNoSecrets", "advisories_test.go TestAdvisories", "advisories_test.go TestAdvisory33DenialsWin"}},
}

// rows is the number of advisories.
const rows = 33

var replicated = []int{8, 9, 11}

// Every advisory has a test, and every listed test exists.
func TestAdvisoriesHaveTests(t *testing.T) {
	has := map[int]bool{}
	for _, a := range advisories {
		if has[a.row] = true; len(a.tests) == 0 {
			t.Errorf("%d, %s: no test is listed", a.row, a.title)
		}
		for _, where := range a.tests {
			file, name, _ := strings.Cut(where, " ")
			text, err := os.ReadFile(file)
			if err != nil || !strings.Contains(string(text), "\nfunc "+name+"(") {
				t.Errorf("%d, %s: %s not found: %v", a.row, a.title, where, err)
			}
		}
	}
	for row := 1; row <= rows; row++ {
		if !has[row] && !slices.Contains(replicated, row) {
			t.Errorf("row %d has no test", row)
		}
	}
}

// policies makes the names of test policies unique.
var policies atomic.Int64

// token creates a token with the given rules.
func (s *testAgent) token(rules string) (accessor, secret string) {
	s.t.Helper()
	name := fmt.Sprintf("p%d", policies.Add(1))
	body, _ := json.Marshal(map[string]string{"Name": name, "Rules": rules})
	if status, text := s.callAs(management, "PUT", "/v1/acl/policy", string(body)); status != http.StatusOK {
		s.t.Fatalf("%s: %d %s", rules, status, text)
	}
	_, text := s.callAs(management, "PUT", "/v1/acl/token", `{"Policies": [{"Name": "`+name+`"}]}`)
	created := s.fields(text)
	return created["AccessorID"].(string), created["SecretID"].(string)
}

// putKey writes a key with the management token.
func (s *testAgent) putKey(key string) {
	s.t.Helper()
	if status, text := s.callAs(management, "PUT", "/v1/kv/"+key, "value of "+key); status != http.StatusOK {
		s.t.Fatalf("%d %s", status, text)
	}
}

func (s *testAgent) value(key string) string {
	s.t.Helper()
	status, text := s.callAs(management, "GET", "/v1/kv/"+key+"?raw", "")
	return fmt.Sprint(status, " ", text)
}

func TestAdvisories(t *testing.T) {
	s := startManaged(t, t.TempDir(), `enable_debug = true encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="`)
	t.Run("03 placeholder is not a valid secret", func(t *testing.T) {
		_, reader := s.token(`acl = "read"`)
		_, text := s.callAs(reader, "GET", "/v1/acl/tokens", "")
		if strings.Contains(text, management) {
			t.Errorf("acl:read exposes secrets: %s", text)
		}
		for _, placeholder := range []string{"<hidden>", "redacted", "REDACTED", "hidden", ""} {
			if status, text := s.callAs(placeholder, "GET", "/v1/acl/tokens", ""); status != http.StatusForbidden {
				t.Errorf("%q: %d %s", placeholder, status, text)
			}
			if placeholder == "" {
				continue
			}
			if status, _ := s.callAs(management, "PUT", "/v1/acl/token", `{"SecretID": "`+placeholder+`"}`); status == http.StatusOK {
				t.Errorf("a token was created with the secret %q", placeholder)
			}
		}
	})
	t.Run("04 recursive delete checks every key", func(t *testing.T) {
		for _, key := range []string{"a/1", "a/secret", "ab", "b/1"} {
			s.putKey(key)
		}
		_, token := s.token(`key_prefix "a" { policy = "write" } key "a/secret" { policy = "deny" }`)
		for _, path := range []string{"/v1/kv/?recurse", "/v1/kv/b?recurse", "/v1/kv/b/?recurse", "/v1/kv/a?recurse", "/v1/kv/a/?recurse", "/v1/kv/b/1", "/v1/kv/a/secret"} {
			if status, text := s.callAs(token, "DELETE", path, ""); status != http.StatusForbidden {
				t.Errorf("DELETE %s: %d %s", path, status, text)
			}
		}
		for _, key := range []string{"a/1", "a/secret", "ab", "b/1"} {
			if got := s.value(key); got != "200 value of "+key {
				t.Errorf("%s is %s", key, got)
			}
		}
		if status, text := s.callAs(token, "DELETE", "/v1/kv/ab?recurse", ""); status != http.StatusOK {
			t.Errorf("permitted delete: %d %s", status, text)
		}
	})
	t.Run("12 raw value is not served as HTML", func(t *testing.T) {
		const page = "<html><script>alert(1)</script></html>"
		s.callAs(management, "PUT", "/v1/kv/page", page)
		r, _ := http.NewRequest("GET", s.url("/v1/kv/page?raw"), nil)
		r.Header.Set("X-Consul-Token", management)
		r.Header.Set("Accept", "text/html")
		resp, err := s.http.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		h := resp.Header
		if string(body) != page || !strings.HasPrefix(h.Get("Content-Type"), "text/plain") || h.Get("X-Content-Type-Options") != "nosniff" || !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
			t.Errorf("%s %v", body, h)
		}
	})
	t.Run("13 responses contain no keys or tokens", func(t *testing.T) {
		_, reader := s.token(`operator = "read" agent_prefix "" { policy = "read" } node_prefix "" { policy = "read" } keyring = "deny"`)
		for _, e := range httpapi.Endpoints() {
			if !strings.HasPrefix(e.Path, "/v1/operator/") && !strings.HasPrefix(e.Path, "/v1/agent/") && !strings.HasPrefix(e.Path, "/v1/connect/") ||
				strings.Contains(e.Path, "stream") || strings.Contains(e.Path, "monitor") {
				continue
			}
			_, text := s.callAs(reader, "GET", e.Path, "")
			for _, secret := range []string{management, "PRIVATE KEY", "pUqJrVyVRj5jsiYEkM"} {
				if strings.Contains(text, secret) {
					t.Errorf("%s leaks %s: %.300s", e.Path, secret, text)
				}
			}
		}
	})
	t.Run("29 no path traversal in key names", func(t *testing.T) {
		s.putKey("private/key")
		_, token := s.token(`key_prefix "public/" { policy = "write" }`)
		for _, path := range []string{"public/../private/key", "public/..%2fprivate/key", "public/%2e%2e/private/key", "public/%2e%2e%2fprivate%2fkey", "public//../private/key", "%2e%2e/agent/self", "public\\..\\private/key"} {
			for _, method := range []string{"GET", "PUT", "DELETE"} {
				if _, text := s.callAs(token, method, "/v1/kv/"+path, "changed"); strings.Contains(text, "value of") || strings.Contains(text, "DebugConfig") {
					t.Errorf("%s %s: %s", method, path, text)
				}
			}
		}
		if got := s.value("private/key"); got != "200 value of private/key" {
			t.Errorf("the key is %s", got)
		}
	})
	t.Run("30 the API cannot read files", func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret.pem")
		if err := os.WriteFile(secret, []byte("the content of the file"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, config := range []string{
			`"Type": "kubernetes", "Config": {"Host": "https://127.0.0.1:1", "CACert": %q, "ServiceAccountJWT": "a.b.c"}`,
			`"Type": "kubernetes", "Config": {"Host": %[1]q, "CACert": %[1]q, "ServiceAccountJWT": %[1]q}`,
			`"Type": "jwt", "Config": {"JWTValidationPubKeys": [%q]}`,
			`"Type": "jwt", "Config": {"JWKSURL": "file://%s"}`,
			`"Type": "jwt", "Config": {"OIDCDiscoveryURL": "file://%s"}`,
			`"Type": "jwt", "Config": {"JWKSURL": "https://127.0.0.1:1", "JWKSCACert": %q}`,
		} {
			status, text := s.callAs(management, "PUT", "/v1/acl/auth-method", `{"Name": "files", `+fmt.Sprintf(config, secret)+`}`)
			if status == http.StatusOK || strings.Contains(text, "the content") {
				t.Errorf("%s: %d %s", config, status, text)
			}
		}
	})
	t.Run("32 cross-site requests are rejected", func(t *testing.T) {
		for name, header := range map[string]map[string]string{
			"rebound":     {"Host": "evil.example:8500", "User-Agent": "Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0"},
			"cross-site":  {"Origin": "http://evil.example", "Sec-Fetch-Site": "cross-site"},
			"no origin":   {"Origin": "null"},
			"simple form": {"Origin": "http://evil.example", "Content-Type": "text/plain"},
		} {
			r, _ := http.NewRequest("PUT", s.url("/v1/kv/evil"), strings.NewReader("x"))
			for k, v := range header {
				r.Header.Set(k, v)
			}
			r.Host = header["Host"]
			if status, text := s.do(r); status != http.StatusForbidden || strings.Contains(text, "ACL") || strings.Contains(text, "anonymous") {
				t.Errorf("%s: %d %s", name, status, text)
			}
		}
		r, _ := http.NewRequest("GET", s.url("/v1/status/leader"), nil)
		r.Header.Set("Origin", "http://evil.example")
		resp, err := s.http.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if got := resp.Header.Get("Access-Control-Allow-Origin"); got != "" {
			t.Errorf("Access-Control-Allow-Origin = %s, want none", got)
		}
	})
	t.Run("33 duplicate keys are rejected", func(t *testing.T) {
		for _, rules := range []string{`operator = "read" operator = "write"`, `{"operator": "read", "operator": "write"}`, `key "a" { policy = "read" policy = "write" }`,
			`{"key": {"a": {"policy": "read", "policy": "write"}}}`} {
			body, _ := json.Marshal(map[string]string{"Name": "twice", "Rules": rules})
			if status, text := s.callAs(management, "PUT", "/v1/acl/policy", string(body)); status == http.StatusOK {
				t.Errorf("%s: %d %s", rules, status, text)
			}
		}
	})
}

// Malformed config entries are rejected or harmless: they crash no server, either when applied or when the log is replayed.
func TestAdvisory07ConfigEntries(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir)
	kinds := []string{"service-defaults", "proxy-defaults", "service-router", "service-splitter", "service-resolver", "ingress-gateway", "terminating-gateway", "service-intentions",
		"mesh", "exported-services", "sameness-group", "api-gateway", "bound-api-gateway", "http-route", "tcp-route", "inline-certificate", "file-system-certificate", "jwt-provider",
		"control-plane-request-limit", "", "none"}
	bodies := []string{`"Routes": [{"Match": {"HTTP": {"PathPrefix": "/"}}}]`, `"Routes": [null]`, `"Routes": [{"Match": null, "Destination": null}]`, `"Routes": [{"Match": {"HTTP": null}}]`,
		`"Splits": [null]`, `"Splits": null`, `"Subsets": {"a": null}`, `"Failover": {"*": null}`, `"Failover": {"*": {"Targets": [null]}}`, `"Redirect": null`,
		`"LoadBalancer": {"HashPolicies": [null], "RingHashConfig": null, "LeastRequestConfig": null}`, `"Listeners": [null]`, `"Listeners": [{"Services": [null]}]`,
		`"Listeners": [{"Port": 1, "Protocol": "http", "Services": [{"Name": "*", "Hosts": null, "TLS": null}]}], "TLS": null`, `"Services": [null]`, `"Sources": [null]`,
		`"Sources": [{"Name": "a", "Permissions": [null]}]`, `"Sources": [{"Name": "a", "Permissions": [{"HTTP": {"Header": [null]}}]}]`, `"UpstreamConfig": {"Overrides": [null], "Defaults": null}`,
		`"Expose": {"Paths": [null]}`, `"EnvoyExtensions": [null]`, `"Config": {"a": [null, {"b": null}]}`, `"Meta": {"a": null}`, `"Rules": [null]`, `"Rules": [{"Services": [null], "Filters": {"Headers": [null]}}]`,
		`"Members": [null]`, `"Parents": [null]`, `"JSONWebKeySet": null`, `"JSONWebKeySet": {"Local": null, "Remote": null}`, `"Locations": [null]`, `"TransparentProxy": null, "MeshGateway": null`,
		`"Name": null`, `"Name": "\u0000"`, `"Kind": null`, `"Destination": {"Addresses": [null]}`, `"RateLimits": {"InstanceLevel": {"Routes": [null]}}`}
	for _, kind := range kinds {
		for _, body := range bodies {
			text := fmt.Sprintf(`{"Kind": %q, "Name": "x", %s}`, kind, body)
			s.call("PUT", "/v1/config", text) // any response is acceptable
			s.call("PUT", "/v1/config?cas=0", strings.Replace(text, `"Name": "x"`, `"Name": "global"`, 1))
		}
		s.get("/v1/config/" + kind)
	}
	s.checkHealthy()
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	start(t, dir).checkHealthy()
}

// A transaction allows exactly the operations that the token may perform directly.
func TestAdvisory17TransactionsCheckACLs(t *testing.T) {
	s := startManaged(t, t.TempDir())
	s.putKey("a/1")
	register := func(node, body string) {
		s.callAs(management, "PUT", "/v1/catalog/register", `{"Node": "`+node+`", "Address": "10.0.0.1"`+body+`}`)
	}
	reset := func() {
		s.putKey("a/1")
		register("m", `, "Service": {"ID": "web", "Service": "web"}, "Checks": [{"CheckID": "c", "Name": "c"}, {"CheckID": "w", "Name": "w", "ServiceID": "web"}]`)
	}
	pairs := []struct{ name, method, path, body, op string }{
		{"set a key", "PUT", "/v1/kv/a/1", "x", `{"KV": {"Verb": "set", "Key": "a/1", "Value": "eA=="}}`},
		{"get a key", "GET", "/v1/kv/a/1", "", `{"KV": {"Verb": "get", "Key": "a/1"}}`},
		{"delete a key", "DELETE", "/v1/kv/a/1", "", `{"KV": {"Verb": "delete", "Key": "a/1"}}`},
		{"delete a tree", "DELETE", "/v1/kv/a/?recurse", "", `{"KV": {"Verb": "delete-tree", "Key": "a/"}}`},
		{"set a node", "PUT", "/v1/catalog/register", `{"Node": "m", "Address": "10.0.0.2"}`, `{"Node": {"Verb": "set", "Node": {"Node": "m", "Address": "10.0.0.2"}}}`},
		{"delete a node", "PUT", "/v1/catalog/deregister", `{"Node": "m"}`, `{"Node": {"Verb": "delete", "Node": {"Node": "m"}}}`},
		{"set a service", "PUT", "/v1/catalog/register", `{"Node": "m", "SkipNodeUpdate": true, "Service": {"ID": "web", "Service": "web", "Port": 1}}`,
			`{"Service": {"Verb": "set", "Node": "m", "Service": {"ID": "web", "Service": "web", "Port": 1}}}`},
		{"set a proxy", "PUT", "/v1/catalog/register", `{"Node": "m", "SkipNodeUpdate": true, "Service": {"Kind": "connect-proxy", "ID": "p", "Service": "web", "Port": 1, "Proxy": {"DestinationServiceName": "db"}}}`,
			`{"Service": {"Verb": "set", "Node": "m", "Service": {"Kind": "connect-proxy", "ID": "p", "Service": "web", "Port": 1, "Proxy": {"DestinationServiceName": "db"}}}}`},
		{"take a service over", "PUT", "/v1/catalog/register", `{"Node": "m", "SkipNodeUpdate": true, "Service": {"ID": "web", "Service": "db"}}`,
			`{"Service": {"Verb": "set", "Node": "m", "Service": {"ID": "web", "Service": "db"}}}`},
		{"delete a service", "PUT", "/v1/catalog/deregister", `{"Node": "m", "ServiceID": "web"}`, `{"Service": {"Verb": "delete", "Node": "m", "Service": {"ID": "web", "Service": "web"}}}`},
		{"delete a service by the name of another", "PUT", "/v1/catalog/deregister", `{"Node": "m", "ServiceID": "web"}`, `{"Service": {"Verb": "delete", "Node": "m", "Service": {"ID": "web", "Service": "db"}}}`},
		{"move a check of a service", "PUT", "/v1/catalog/register", `{"Node": "m", "SkipNodeUpdate": true, "Check": {"CheckID": "w", "Name": "w", "Status": "passing"}}`,
			`{"Check": {"Verb": "set", "Check": {"Node": "m", "CheckID": "w", "Name": "w", "Status": "passing"}}}`},
		{"set a check of a node", "PUT", "/v1/catalog/register", `{"Node": "m", "SkipNodeUpdate": true, "Check": {"CheckID": "c", "Name": "c", "Status": "passing"}}`,
			`{"Check": {"Verb": "set", "Check": {"Node": "m", "CheckID": "c", "Name": "c", "Status": "passing"}}}`},
		{"set a check of a service", "PUT", "/v1/catalog/register", `{"Node": "m", "SkipNodeUpdate": true, "Check": {"CheckID": "w", "Name": "w", "ServiceID": "web", "Status": "passing"}}`,
			`{"Check": {"Verb": "set", "Check": {"Node": "m", "CheckID": "w", "Name": "w", "ServiceID": "web", "Status": "passing"}}}`},
		{"delete a check", "PUT", "/v1/catalog/deregister", `{"Node": "m", "CheckID": "w"}`, `{"Check": {"Verb": "delete", "Check": {"Node": "m", "CheckID": "w"}}}`},
	}
	for _, rules := range []string{``, `key_prefix "" { policy = "write" }`, `key_prefix "" { policy = "read" }`, `key "a/1" { policy = "write" }`, `key_prefix "a/" { policy = "write" } key "a/1" { policy = "deny" }`,
		`node_prefix "" { policy = "write" }`, `node_prefix "" { policy = "read" } service_prefix "" { policy = "write" }`, `service "web" { policy = "write" }`, `service "db" { policy = "write" }`,
		`service "web" { policy = "write" } service "db" { policy = "write" }`, `node "m" { policy = "write" } service "web" { policy = "write" }`, `operator = "write" agent_prefix "" { policy = "write" }`} {
		_, token := s.token(rules)
		for _, p := range pairs {
			reset()
			direct, text := s.callAs(token, p.method, p.path, p.body)
			reset()
			txnStatus, resp := s.callAs(token, "PUT", "/v1/txn", "["+p.op+"]")
			allowed := txnStatus == http.StatusOK && !(p.method == "GET" && strings.Contains(resp, `"Results":[]`))
			needsServiceWrite := strings.HasPrefix(p.name, "delete a service") || p.name == "delete a check"
			wanted := direct == http.StatusOK && (!needsServiceWrite || strings.Contains(rules, "service"))
			if wanted != allowed {
				t.Errorf("%s with %q: directly %d %.200s, in a transaction %d %.200s", p.name, rules, direct, text, txnStatus, resp)
			}
		}
	}
}

// Namespaces with default policies have allowed privilege escalation. Lictor has none, and a token without acl:write cannot create
// or change tokens, roles or policies, including its own.
func TestAdvisory18NoPrivilegeEscalation(t *testing.T) {
	s := startManaged(t, t.TempDir())
	accessor, token := s.token(`acl = "read" operator = "write" namespace_prefix "" { acl = "write" key_prefix "" { policy = "write" } } partition "default" { acl = "write" }`)
	_, text := s.callAs(management, "GET", "/v1/acl/token/"+accessor, "")
	policy := s.fields(text)["Policies"].([]any)[0].(map[string]any)["ID"].(string)
	const all = `{"Name": "all", "ACLs": {"PolicyDefaults": [{"Name": "global-management"}]}, "Policies": [{"Name": "global-management"}]}`
	for _, r := range [][3]string{
		{"PUT", "/v1/namespace", all}, {"PUT", "/v1/namespace/all", all}, {"PUT", "/v1/partition", all}, {"PUT", "/v1/acl/token", all}, {"PUT", "/v1/acl/token?ns=all", all},
		{"PUT", "/v1/acl/token/" + accessor, all}, {"PUT", "/v1/acl/token/" + accessor + "/clone", all}, {"PUT", "/v1/acl/token/self", all}, {"PUT", "/v1/acl/role", all},
		{"PUT", "/v1/acl/policy", `{"Name": "all", "Rules": "acl = \"write\""}`}, {"PUT", "/v1/acl/policy/" + policy, `{"Name": "all", "Rules": "acl = \"write\""}`},
		{"PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "12345678-0000-4000-8000-000000000001"}`},
		{"PUT", "/v1/acl/auth-method", `{"Name": "all", "Type": "jwt", "NamespaceRules": [{"BindNamespace": "all"}]}`},
		{"PUT", "/v1/acl/binding-rule", `{"AuthMethod": "all", "BindType": "policy", "BindName": "global-management"}`},
	} {
		if status, text := s.callAs(token, r[0], r[1], r[2]); status < 400 || status == http.StatusInternalServerError && strings.Contains(text, "internal error") {
			t.Errorf("%s %s: %d %s", r[0], r[1], status, text)
		}
	}
	for _, path := range []string{"/v1/kv/a", "/v1/kv/a?ns=all", "/v1/kv/a?partition=default"} {
		if status, text := s.callAs(token, "PUT", path, "x"); status == http.StatusOK {
			t.Errorf("namespace rules granted access: PUT %s: %s", path, text)
		}
	}
	if _, text := s.callAs(management, "GET", "/v1/acl/policies", ""); strings.Contains(text, `"all"`) {
		t.Errorf("a policy was created: %s", text)
	}
}

// No gateway entry crashes a server, either when written or when its services are queried.
func TestAdvisory19Gateways(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir)
	s.put("/v1/catalog/register", `{"Node": "m", "Address": "10.0.0.1", "Service": {"Kind": "ingress-gateway", "Service": "gate", "Port": 1}}`)
	s.put("/v1/catalog/register", `{"Node": "m", "Address": "10.0.0.1", "Service": {"Service": "web", "Port": 2, "Connect": {"Native": true}}}`)
	s.put("/v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
	accepted := 0
	for _, kind := range []string{"ingress-gateway", "terminating-gateway", "api-gateway", "http-route", "tcp-route"} {
		for _, body := range []string{`"Listeners": [{"Port": 8080, "Protocol": "http", "Services": [{"Name": "*"}]}]`, `"Listeners": [{"Port": 8080, "Protocol": "http", "Services": [{"Name": "*", "Hosts": [""]}]}]`,
			`"Listeners": [{"Port": 8080, "Protocol": "tcp", "Services": [{"Name": "web"}, {"Name": "web"}]}]`, `"Listeners": [{"Port": 8080, "Services": []}]`, `"Listeners": [{"Port": -1}, {"Port": -1}]`,
			`"Listeners": [{"Port": 8080, "Protocol": "http", "Services": [{"Name": "web", "Hosts": ["*", "*.x", "x:0"], "RequestHeaders": {"Add": null}, "MaxConnections": -1}]}]`,
			`"Listeners": [{"Port": 8080, "TLS": {"Certificates": [null, {"Kind": "inline-certificate", "Name": "none"}]}}]`, `"Services": [{"Name": "*"}, {"Name": "gate"}]`,
			`"Services": [{"Name": "web", "CAFile": "/etc/passwd"}]`, `"Parents": [{"Kind": "api-gateway", "Name": "gate"}], "Rules": [{"Services": [{"Name": "web", "Weight": -1}]}]`,
			`"Parents": [{"Name": "gate", "SectionName": "none"}], "Services": [{"Name": "web"}, {"Name": "none"}]`} {
			if status, _ := s.call("PUT", "/v1/config", fmt.Sprintf(`{"Kind": %q, "Name": "gate", %s}`, kind, body)); status == http.StatusOK {
				accepted++
			}
			for _, path := range []string{"/v1/catalog/gateway-services/gate", "/v1/health/ingress/web", "/v1/health/connect/web", "/v1/config/" + kind + "/gate"} {
				if status, text := s.call("GET", path, ""); status == http.StatusInternalServerError {
					t.Errorf("%s, %s: %s: %s", kind, body, path, text)
				}
			}
			s.dig("web.ingress.consul.", dns.TypeA)
		}
	}
	if accepted == 0 {
		t.Error("no entry was accepted")
	}
	s.checkHealthy()
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	start(t, dir).checkHealthy()
}

// UI endpoints and queries for peers are filtered by ACLs like all others.
func TestAdvisory23UIEndpointsAreFiltered(t *testing.T) {
	s := startManaged(t, t.TempDir())
	for _, peerField := range []string{"", `, "PeerName": "far"`} {
		for _, name := range []string{"web", "secret"} {
			body := fmt.Sprintf(`{"Node": "%s-node", "Address": "10.0.0.1"%s, "Service": {"Service": %[1]q%[2]s}, "Check": {"CheckID": "%[1]s-check", "Name": "x", "ServiceID": %[1]q%[2]s}}`, name, peerField)
			s.callAs(management, "PUT", "/v1/catalog/register", body) // the registration with a peer name may fail
		}
	}
	if _, text := s.callAs(management, "GET", "/v1/health/service/secret", ""); !strings.Contains(text, "secret-check") {
		t.Fatalf("the hidden service was not registered: %s", text)
	}
	_, token := s.token(`service "web" { policy = "read" } node "web-node" { policy = "read" }`)
	if _, text := s.callAs(token, "GET", "/v1/health/service/web", ""); !strings.Contains(text, "web-check") {
		t.Errorf("the readable service is missing: %s", text)
	}
	for _, e := range httpapi.Endpoints() {
		if !slices.Contains(e.Methods, "GET") || strings.Contains(e.Path, "stream") || strings.Contains(e.Path, "monitor") || e.Path == "/v1/snapshot" {
			continue
		}
		for _, end := range []string{"", "secret-node", "secret", "web", "any"} {
			if !strings.HasSuffix(e.Path, "/") && end != "" {
				continue
			}
			for _, query := range []string{"", "?peer=far", "?peer=*", "?with-peers", "?merge-central-config"} {
				status, text := s.callAs(token, "GET", e.Path+end+query, "")
				if strings.Contains(strings.ReplaceAll(text, end, ""), "secret") || strings.Contains(text, "secret-check") {
					t.Errorf("%s leaks: %d %s", e.Path+end+query, status, text)
				}
			}
		}
	}
}

// Invalid peering requests neither stop a server nor fill its memory.
func TestAdvisory24Peers(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir())
	s.http.Transport = &http.Transport{}
	large := strings.Repeat("x", 100_000)
	round := func() {
		for _, e := range httpapi.Endpoints() {
			if !strings.HasPrefix(e.Path, "/v1/peering") && !strings.HasSuffix(e.Path, "/ui/exported-services") {
				continue
			}
			for _, method := range e.Methods {
				for _, body := range []string{"", "null", `{"PeerName": null}`, `{"PeerName": "far", "PeeringToken": "` + large + `"}`, `{"PeerName": "` + large + `", "Meta": {"a": null}}`} {
					if status, text := s.call(method, e.Path, body); (status == http.StatusOK) != (e.Path == "/v1/peerings") || len(text) > 200 {
						t.Fatalf("%s %s: %d %s", method, e.Path, status, text)
					}
				}
			}
		}
	}
	round()
	before := liveheap.Bytes()
	for range 50 {
		round()
	}
	if after := liveheap.Bytes(); after > before+8<<20 {
		t.Errorf("the heap was %d MiB and is %d MiB", before>>20, after>>20)
	}
	for _, exports := range []string{`[{"Name": "web", "Consumers": [{"Peer": "far"}, {"Peer": ""}, {}]}]`, `[{"Name": "*", "Consumers": null}]`, `[{}]`, `[{"Name": "web", "Consumers": [{"Peer": "*"}]}]`} {
		s.call("PUT", "/v1/config", `{"Kind": "exported-services", "Name": "default", "Services": `+exports+`}`) // any response is acceptable
		s.call("GET", "/v1/exported-services", "")
	}
	s.checkHealthy()
}

// Without strict permissions, proxy extensions need service:write in service-defaults, and more in proxy-defaults. A JWT requirement
// needs a named provider.
func TestAdvisory25Extensions(t *testing.T) {
	s := startManaged(t, t.TempDir(), `acl { enable_strict_permissions = false }`)
	_, token := s.token(`service "db" { policy = "write" intentions = "write" }`)
	const extension = `"EnvoyExtensions": [{"Name": "builtin/property-override", "Arguments": {"Patches": [{"Op": "add", "Path": "/respect_dns_ttl", "Value": true,
		"ResourceFilter": {"ResourceType": "cluster", "TrafficDirection": "outbound", "Services": [{"Name": "web"}]}}]}}]`
	for body, wanted := range map[string]int{
		`{"Kind": "service-defaults", "Name": "db", "Protocol": "http", ` + extension + `}`:                      http.StatusOK,
		`{"Kind": "service-defaults", "Name": "web", "Protocol": "http", ` + extension + `}`:                     http.StatusForbidden,
		`{"Kind": "proxy-defaults", "Name": "global", ` + extension + `}`:                                        http.StatusForbidden,
		`{"Kind": "jwt-provider", "Name": "mine", "Issuer": "me", "JSONWebKeySet": {"Local": {"JWKS": "e30="}}}`: http.StatusForbidden,
		`{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "*", "Action": "allow"}]}`:           http.StatusForbidden,
	} {
		if status, text := s.callAs(token, "PUT", "/v1/config", body); status != wanted {
			t.Errorf("%s: %d %s", body, status, text)
		}
	}
	if status, text := s.callAs(token, "PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "http", "EnvoyExtensions": [{}]}`); status == http.StatusOK {
		t.Errorf("an extension without a name: %s", text)
	}
	const calls = `{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Permissions": [{"Action": "allow", "JWT": {"Providers": [{"Name": %q}]}}]}]}`
	if status, text := s.callAs(management, "PUT", "/v1/config", fmt.Sprintf(calls, "")); status == http.StatusOK {
		t.Errorf("an issuer without a name: %s", text)
	}
	s.callAs(management, "PUT", "/v1/config", fmt.Sprintf(calls, "none")) // any response is acceptable
	if _, text := s.callAs(management, "GET", "/v1/connect/intentions/check?source=web&destination=db", ""); strings.Contains(text, `"Allowed":true`) {
		t.Errorf("a connection that requires a JWT is allowed without one: %s", text)
	}
}

// Every response with a body has a Content-Type, and no API response is HTML.
func TestAdvisory26ContentTypes(t *testing.T) {
	s := startManaged(t, t.TempDir())
	for _, e := range httpapi.Endpoints() {
		if strings.Contains(e.Path, "stream") || strings.Contains(e.Path, "monitor") || e.Path == "/v1/agent/leave" || e.Path == "/v1/snapshot" {
			continue
		}
		for _, token := range []string{"", management, "<script>"} {
			for _, method := range []string{"GET", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"} {
				if token == management && method == "DELETE" {
					continue
				}
				r, _ := http.NewRequest(method, s.url(e.Path+"%3Cscript%3E?x=%3Cscript%3E"), strings.NewReader("<script>"))
				r.Header.Set("X-Consul-Token", token)
				resp, err := s.http.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				body, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				kind := resp.Header.Get("Content-Type")
				if len(body) > 0 && (kind == "" || strings.Contains(kind, "html")) {
					t.Errorf("%s %s: %d has Content-Type %q: %.100s", method, e.Path, resp.StatusCode, kind, body)
				}
				if len(body) > 0 && strings.HasPrefix(kind, "text/plain") && resp.Header.Get("X-Content-Type-Options") != "nosniff" {
					t.Errorf("%s %s: %d lacks nosniff: %.100s", method, e.Path, resp.StatusCode, body)
				}
			}
		}
	}
}

// Deny rules apply under a default policy of allow.
func TestAdvisory33DenialsWin(t *testing.T) {
	s := startManaged(t, t.TempDir(), `acl { default_policy = "allow" }`)
	_, token := s.token(`keyring = "deny" operator = "deny" acl = "deny" key_prefix "" { policy = "deny" } event_prefix "" { policy = "deny" } session_prefix "" { policy = "deny" }
		node_prefix "" { policy = "deny" } agent_prefix "" { policy = "deny" } service_prefix "" { policy = "deny" } query_prefix "" { policy = "deny" } mesh = "deny"`)
	for _, c := range []struct{ method, path, body string }{
		{"GET", "/v1/operator/keyring", ""}, {"POST", "/v1/operator/keyring", `{"Key": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="}`}, {"PUT", "/v1/operator/autopilot/configuration", `{}`},
		{"GET", "/v1/operator/raft/configuration", ""}, {"GET", "/v1/acl/tokens", ""}, {"PUT", "/v1/acl/policy", `{"Name": "x"}`}, {"PUT", "/v1/kv/x", "x"}, {"DELETE", "/v1/kv/?recurse", ""},
		{"PUT", "/v1/event/fire/x", ""}, {"PUT", "/v1/session/create", `{}`}, {"PUT", "/v1/catalog/register", `{"Node": "x", "Address": "1.1.1.1"}`}, {"GET", "/v1/agent/self", ""},
		{"PUT", "/v1/agent/service/register", `{"Name": "x"}`}, {"POST", "/v1/query", `{"Name": "x", "Service": {"Service": "x"}}`}, {"PUT", "/v1/config", `{"Kind": "mesh"}`}, {"PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "x"}}]`},
	} {
		status, text := s.callAs(token, c.method, c.path, c.body)
		if status != http.StatusForbidden && !(status == http.StatusConflict && strings.Contains(text, "Permission denied")) { // a transaction reports the denial per operation
			t.Errorf("%s %s: %d %.200s", c.method, c.path, status, text)
		}
	}
}
