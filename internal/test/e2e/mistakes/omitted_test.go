//go:build e2e && linux

package mistakes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/proccluster"
)

// TestQuickOmittedSettings runs client agents that omit what only their server sets. Each works as the manual says, or says why not.
func TestQuickOmittedSettings(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*site){
		"ACLs":                omittedACLs,
		"no ACLs anywhere":    leftoverToken,
		"mesh":                omittedMesh,
		"DNS domain":          omittedDomain,
		"DNS domain with TLS": omittedDomainWithTLS,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newSite(t))
		})
	}
}

// clientWithDefaultToken starts a client agent without acl.enabled. The test's requests to it have no token.
func (s *site) clientWithDefaultToken(n int, token string, settings ...object) *host {
	s.t.Helper()
	h := s.client(n, append(settings, object{"acl": object{"tokens": object{"default": token}}})...)
	h.Token = ""
	return h
}

// newToken creates a token with the given rules, and returns its secret.
func (h *host) newToken(name, rules string) string {
	h.t.Helper()
	h.put("/v1/acl/policy", object{"Name": name, "Rules": rules})
	var token struct{ SecretID string }
	proccluster.Must(h.t, h.Call("PUT", "/v1/acl/token", object{"Policies": []object{{"Name": name}}}, &token))
	return token.SecretID
}

// awaitBody waits until the response to a GET request matches a pattern.
func (h *host) awaitBody(path, pattern string) {
	h.t.Helper()
	h.site.eventually("GET "+path+" matches "+pattern, func() error {
		var body string
		if err := h.Call("GET", path, nil, &body); err != nil {
			return err
		}
		return matches(pattern, body)
	})
}

func (h *host) wantStatus(want int, method, path string) {
	h.t.Helper()
	if r, err := h.Do(h.t.Context(), method, path, ""); r.Status != want {
		h.t.Errorf("%s %s: status %d (%v), want %d", method, path, r.Status, err, want)
	}
}

// lookup returns the IPv4 addresses that the agent's DNS server has for a name.
func (h *host) lookup(name string) ([]net.IP, error) {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return h.dial(ctx, network, "127.0.0.1:8600")
	}}
	return resolver.LookupIP(h.t.Context(), "ip4", name)
}

func (h *host) awaitAddress(name, want string) {
	h.t.Helper()
	h.site.eventually(name+" resolves", func() error {
		addresses, err := h.lookup(name)
		if err == nil && (len(addresses) != 1 || addresses[0].String() != want) {
			return fmt.Errorf("got %v, want %s", addresses, want)
		}
		return err
	})
}

func omittedACLs(s *site) {
	server := s.server(1, acls(object{"agent": rootToken})).ready()
	token := server.newToken("app", `node_prefix "" { policy = "read" } service "web" { policy = "write" } key "app" { policy = "write" }`)
	h := s.clientWithDefaultToken(2, token).ready()

	h.put("/v1/agent/service/register", object{"Name": "web", "Port": 8080, "Check": object{"TTL": "1h", "Status": "passing"}})
	for _, mode := range []string{"", "&cached", "&stale"} {
		h.awaitBody("/v1/health/service/web?passing"+mode, `"Port":\s*8080`)
	}
	h.awaitAddress("web.service.consul.", h.address)
	h.wantStatus(http.StatusOK, "PUT", "/v1/kv/app")
	h.wantStatus(http.StatusForbidden, "PUT", "/v1/kv/other")
	h.wantStatus(http.StatusOK, "PUT", "/v1/kv/other?token="+rootToken)
	h.awaitBody("/v1/health/service/web?cached&token=anonymous", `^\[\]`)

	for range 2 { // a cleanup job removes the failing instance, which then recovers
		h.put("/v1/agent/check/fail/service:web", nil)
		server.awaitBody("/v1/health/state/critical", `service:web`)
		server.put("/v1/catalog/deregister", object{"Node": h.Name, "ServiceID": "web"})
		h.put("/v1/agent/check/pass/service:web", nil)
		server.awaitBody("/v1/health/service/web?passing", `"Port":\s*8080`)
	}
}

func leftoverToken(s *site) {
	s.server(1).ready()
	h := s.clientWithDefaultToken(2, "leftover").ready()
	h.wantStatus(http.StatusOK, "PUT", "/v1/kv/app")
	h.put("/v1/agent/service/register", object{"Name": "web", "Port": 8080})
	h.awaitBody("/v1/health/service/web?cached", `"Port":\s*8080`)
	r, err := h.Do(s.t.Context(), "GET", "/v1/catalog/services", "")
	proccluster.Must(s.t, err)
	if r.Header.Get("X-Consul-Results-Filtered-By-ACLs") != "" || r.Header.Get("X-Consul-Default-ACL-Policy") != "allow" {
		s.t.Errorf("the headers are %v", r.Header)
	}
	h.wantStatus(http.StatusUnauthorized, "GET", "/v1/acl/token/self")
	h.Header = http.Header{"Origin": {"http://other.example"}, "Sec-Fetch-Site": {"cross-site"}}
	h.wantStatus(http.StatusForbidden, "PUT", "/v1/kv/app")
}

func omittedMesh(s *site) {
	server := s.server(1, acls(object{"agent": rootToken}), object{"connect": object{"enabled": true}, "default_intention_policy": "deny"}).ready()
	token := server.newToken("mesh", `node_prefix "" { policy = "read" } service_prefix "web" { policy = "write" }`)
	socket := "unix://" + filepath.Join(s.dir, "xds")
	h := s.clientWithDefaultToken(2, token, object{"addresses": object{"grpc": socket}}).ready()
	h.put("/v1/agent/service/register", object{"Name": "web", "Port": 8080, "Connect": object{"SidecarService": object{}}})
	h.awaitBody("/v1/agent/connect/ca/leaf/web", `BEGIN CERTIFICATE`)

	var roots struct{ TrustDomain string }
	proccluster.Must(s.t, h.Call("GET", "/v1/agent/connect/ca/roots", nil, &roots))
	call := object{"Target": "web", "ClientCertURI": "spiffe://" + roots.TrustDomain + "/ns/default/dc/dc1/svc/shop"}
	var decision struct{ Authorized bool }
	proccluster.Must(s.t, h.Call("POST", "/v1/agent/connect/authorize", call, &decision))
	if decision.Authorized {
		s.t.Error("the servers' default intention policy does not apply to the built-in proxy")
	}

	ctx, cancel := context.WithTimeout(s.t.Context(), proccluster.Timeout)
	defer cancel()
	envoy := adsclient.Dial(ctx, s.t, adsclient.Options{Target: socket, ID: "web-sidecar-proxy"})
	proccluster.Must(s.t, envoy.Await(adsclient.Listeners, "public_listener"))

	h.put("/v1/agent/service/register?token="+rootToken, object{"Name": "api", "Port": 8081, "Connect": object{"SidecarService": object{}}})
	owner := adsclient.Dial(ctx, s.t, adsclient.Options{Target: socket, ID: "api-sidecar-proxy", Token: rootToken})
	proccluster.Must(s.t, owner.Await(adsclient.Listeners, "public_listener"))
	stranger := adsclient.Dial(ctx, s.t, adsclient.Options{Target: socket, ID: "api-sidecar-proxy"})
	if err := stranger.Await(adsclient.Listeners, "public_listener"); status.Code(err) != codes.PermissionDenied {
		s.t.Errorf("an Envoy with the default token asked for another service's proxy: %v", err)
	}
}

// Each agent answers for its own domain.
func omittedDomain(s *site) {
	server := s.server(1, object{"domain": "example"}).ready()
	h := s.client(2).ready()
	h.put("/v1/agent/service/register", object{"Name": "web", "Port": 8080})
	server.awaitAddress("web.service.example.", h.address)
	h.awaitAddress("web.service.consul.", h.address)
	addresses, err := h.lookup("web.service.example.")
	if _, ok := errors.AsType[*net.DNSError](err); !ok {
		s.t.Errorf("the client agent resolves the servers' domain: %v, %v", addresses, err)
	}
}

// The domain is part of the name that the servers' certificates must have.
func omittedDomainWithTLS(s *site) {
	for _, args := range [][]string{{"tls", "ca", "create", "-domain=example"}, {"tls", "cert", "create", "-server", "-domain=example"}} {
		_, err := proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: s.dir}.Run()
		proccluster.Must(s.t, err)
	}
	name := filepath.Join(s.dir, "dc1-server-example-0")
	files := object{"ca_file": filepath.Join(s.dir, "example-agent-ca.pem"), "cert_file": name + ".pem", "key_file": name + "-key.pem"}
	stage := func(s *site) (*host, func()) {
		s.server(1, object{"domain": "example"}, rpcTLS(files)).ready()
		h := s.client(2, rpcTLS(files))
		return h, func() { h.start(object{"domain": "example"}).ready() }
	}
	row{stage: stage, command: "troubleshoot leader", prints: `server\.dc1\.example.*server\.dc1\.consul`}.run(s)
}
