package agent

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/test/kit/adsclient"
)

const xdsRootToken, xdsWebToken = "00000000-aaaa-4aaa-8aaa-000000000001", "00000000-aaaa-4aaa-8aaa-000000000002"

func sidecarJSON(service, proxyFields string) string {
	return fmt.Sprintf(`{"Kind": "connect-proxy", "Name": "%s-proxy", "Address": "192.0.2.7", "Port": 21000,
		"Proxy": {"DestinationServiceName": %[1]q, "LocalServicePort": 80 %s}}`, service, proxyFields)
}

func (s *testAgent) dialXDS(token string) *adsclient.Client {
	return adsclient.Dial(timeoutCtx(s.t), s.t, adsclient.Options{Target: s.grpc.plain.listeners[0].Addr().String(), ID: "web-proxy", Token: token})
}

func (s *testAgent) awaitXDS(c *adsclient.Client, typeURL, text string, present bool) {
	s.t.Helper()
	if err := c.Until(func() bool { return c.Contains(typeURL, text) == present }); err != nil {
		s.t.Fatalf("waiting for %q to be present=%t: %v", text, present, err)
	}
}

func TestXDSBadUpstreamsDoNotHoldBackIntentions(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d }", freePort(t)))
	c := s.dialXDS("")
	good := sidecarJSON("web", `, "Upstreams": [{"DestinationName": "db", "LocalBindPort": 1},
		{"DestinationName": "far", "Datacenter": "nowhere", "LocalBindPort": 2},
		{"DestinationName": "missing", "DestinationType": "prepared_query", "LocalBindPort": 3}]`)
	s.put("/v1/agent/service/register", good)
	s.put("/v1/agent/service/register", sidecarJSON("db", ""))
	s.awaitXDS(c, adsclient.Endpoints, "192.0.2.7", true)
	s.awaitXDS(c, adsclient.Listeners, "public_listener", true)
	s.awaitXDS(c, adsclient.Listeners, "consul-intentions", false) // default allow, no intentions
	s.put("/v1/config", `{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "billing", "Action": "deny"}]}`)
	s.awaitXDS(c, adsclient.Listeners, "svc/billing", true)

	s.put("/v1/agent/service/register", sidecarJSON("web", `, "Config": {"envoy_public_listener_json": "{}"}`))
	s.awaitXDS(c, adsclient.Listeners, "svc/billing", false)
	s.put("/v1/agent/service/register", good)
	s.awaitXDS(c, adsclient.Listeners, "svc/billing", true)
}

func TestXDSWithACLs(t *testing.T) {
	s := start(t, t.TempDir(), fmt.Sprintf(`ports { grpc = %d }
		acl { enabled = true default_policy = "deny" tokens { initial_management = %q default = %[2]q } }`, freePort(t), xdsRootToken))
	_, body := s.call("PUT", "/v1/acl/policy", `{"Name": "web", "Rules": "service_prefix \"web\" { policy = \"write\" }"}`)
	policy := fmt.Sprint("/v1/acl/policy/", s.fields(body)["ID"])
	s.put("/v1/acl/token", fmt.Sprintf(`{"SecretID": %q, "Policies": [{"Name": "web"}]}`, xdsWebToken))
	s.put("/v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
	s.put("/v1/config", `{"Kind": "jwt-provider", "Name": "idp", "Issuer": "the-issuer", "JSONWebKeySet": {"Local": {"Filename": "keys.json"}}}`)
	s.put("/v1/config", `{"Kind": "service-intentions", "Name": "web", "JWT": {"Providers": [{"Name": "idp"}]},
		"Sources": [{"Name": "billing", "Action": "allow"}]}`)
	s.put("/v1/agent/service/register?token="+xdsWebToken, sidecarJSON("web", `, "Upstreams": [{"DestinationName": "unreadable", "LocalBindPort": 1}]`))
	c := s.dialXDS(xdsWebToken)
	s.awaitXDS(c, adsclient.Listeners, "the-issuer", true)
	s.awaitXDS(c, adsclient.Listeners, "svc/billing", true)

	s.put(policy, `{"Name": "web", "Rules": "service_prefix \"web\" { policy = \"write\" intentions = \"deny\" }"}`)
	s.awaitXDS(c, adsclient.Listeners, "svc/billing", false)
	s.awaitXDS(c, adsclient.Listeners, "envoy.filters.http.rbac", true)

	s.put(policy, `{"Name": "web", "Rules": "service_prefix \"web\" { policy = \"read\" }"}`)
	for want, client := range map[codes.Code]*adsclient.Client{codes.PermissionDenied: c, codes.Unauthenticated: s.dialXDS("unknown")} {
		if err := client.Until(func() bool { return false }); status.Code(err) != want {
			t.Errorf("stream ended with %v, want %v", err, want)
		}
	}
}

func TestXDSOverTLSReloadsCertificate(t *testing.T) {
	dir, port := t.TempDir(), freePort(t)
	issue := func() *tls.Config {
		authority, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		pair, err := tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"localhost"}, Valid: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "pair.pem"), append(pair.Cert, pair.Key...), 0o600); err != nil {
			t.Fatal(err)
		}
		client := &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}
		client.RootCAs.AppendCertsFromPEM(authority.Cert)
		return client
	}
	options := adsclient.Options{Target: fmt.Sprint("127.0.0.1:", port), ID: "web-proxy", TLS: issue()}
	s := start(t, t.TempDir(), fmt.Sprintf(`ports { grpc_tls = %d } tls { grpc { cert_file = %q key_file = %[2]q } }`, port, filepath.Join(dir, "pair.pem")))
	s.put("/v1/agent/service/register", sidecarJSON("web", ""))
	s.awaitXDS(adsclient.Dial(timeoutCtx(t), t, options), adsclient.Listeners, "public_listener", true)
	options.TLS = issue()
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	s.awaitXDS(adsclient.Dial(timeoutCtx(t), t, options), adsclient.Listeners, "public_listener", true)
}

func TestUnavailableGRPCPortsAreNotAdvertised(t *testing.T) {
	port := freePort(t)
	first := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d }", port))
	second := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d http = %d grpc_tls = %[2]d }", port, freePort(t)))
	for s, want := range map[*testAgent]int{first: port, second: -1} {
		if self := s.get("/v1/agent/self"); !strings.Contains(self, fmt.Sprintf(`"Ports":{"Plaintext":%d,"TLS":-1}`, want)) {
			t.Errorf("want port %d in %s", want, self)
		}
	}
	if second.pools.tags().Ports.GRPC != 0 || strings.Count(second.log.String(), "failed to open gRPC listener") != 2 {
		t.Error("want two warnings and no gossip tag")
	}
	if got := second.Problems.LastError(problem.GRPCListenFailed); !strings.Contains(got, "grpc") {
		t.Errorf("the problem is %q", got)
	}
}
