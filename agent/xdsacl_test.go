package agent

import (
	"fmt"
	"testing"

	"lictor/internal/test/kit/adsclient"
)

const xdsAsRoot = "?token=" + xdsRootToken

// startXDSDefaultDeny starts an agent without a default token, so that a proxy has only its own permissions.
func startXDSDefaultDeny(t *testing.T) *testAgent {
	s := start(t, t.TempDir(), fmt.Sprintf(`ports { grpc = %d }
		acl { enabled = true default_policy = "deny" tokens { initial_management = %q agent = %[2]q default = %[2]q } }`, freePort(t), xdsRootToken))
	s.put("/v1/agent/token/default", `{"Token": ""}`) // start needs it to read the catalog
	return s
}

func (s *testAgent) createProxyToken(name, rules string) (accessor, secret string) {
	s.put("/v1/acl/policy"+xdsAsRoot, fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules))
	_, body := s.call("PUT", "/v1/acl/token"+xdsAsRoot, fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name))
	token := s.fields(body)
	return fmt.Sprint(token["AccessorID"]), fmt.Sprint(token["SecretID"])
}

func TestXDSUsesPresentedTokenAfterRegistrationTokenWasDeleted(t *testing.T) {
	s := startXDSDefaultDeny(t)
	accessor, secret := s.createProxyToken("web", `service_prefix "web" { policy = "write" }`)
	s.put("/v1/agent/service/register?token="+secret, sidecarJSON("web", ""))
	s.call("DELETE", "/v1/acl/token/"+accessor+xdsAsRoot, "")
	s.awaitXDS(s.dialXDS(xdsRootToken), adsclient.Listeners, "public_listener", true)
}

func TestXDSReconnectAfterRegistrationTokenLostItsPermissions(t *testing.T) {
	s := startXDSDefaultDeny(t)
	accessor, secret := s.createProxyToken("web", `service_prefix "web" { policy = "write" }`)
	s.put("/v1/agent/service/register?token="+secret, sidecarJSON("web", ""))
	s.put("/v1/acl/token/"+accessor+xdsAsRoot, `{"Policies": []}`)
	c := adsclient.Dial(timeoutCtx(t), t, adsclient.Options{Target: s.grpc.plain.listeners[0].Addr().String(), ID: "web-proxy", Token: xdsRootToken,
		Listeners: map[string]string{"public_listener:192.0.2.7:21000": "old intentions"}})
	s.awaitXDS(c, adsclient.Listeners, "old intentions", false)

	s.put("/v1/agent/service/register"+xdsAsRoot, sidecarJSON("web", ""))
	s.awaitXDS(c, adsclient.Listeners, "public_listener", true)
}

func TestXDSGatewaysWithLeastPrivilegeTokens(t *testing.T) {
	s := startXDSDefaultDeny(t)
	s.put("/v1/agent/service/register"+xdsAsRoot, sidecarJSON("web", ""))
	s.put("/v1/agent/service/register"+xdsAsRoot, `{"Name": "legacy", "Address": "192.0.2.8", "Port": 80}`)
	for _, entry := range []string{
		`{"Kind": "ingress-gateway", "Name": "ingress-gateway", "TLS": {"Enabled": true}, "Listeners": [{"Port": 8080, "Services": [{"Name": "web"}]}]}`,
		`{"Kind": "terminating-gateway", "Name": "terminating-gateway", "Services": [{"Name": "legacy"}]}`,
		`{"Kind": "service-intentions", "Name": "legacy", "Sources": [{"Name": "billing", "Action": "allow"}]}`,
		`{"Kind": "file-system-certificate", "Name": "cert", "Certificate": "cert.pem", "PrivateKey": "key.pem"}`,
		`{"Kind": "api-gateway", "Name": "api-gateway", "Listeners": [{"Name": "tcp", "Port": 8081, "Protocol": "tcp",
			"TLS": {"Certificates": [{"Kind": "file-system-certificate", "Name": "cert"}]}}]}`,
		`{"Kind": "tcp-route", "Name": "route", "Parents": [{"Name": "api-gateway"}], "Services": [{"Name": "web"}]}`,
	} {
		s.put("/v1/config"+xdsAsRoot, entry)
	}
	const readServices = `service_prefix "" { policy = "read" } `
	for _, g := range []struct{ kind, rules, listener, endpoint string }{
		{"ingress-gateway", readServices, "web.default.", "192.0.2.7"},
		{"terminating-gateway", `service "legacy" { policy = "write" }`, "svc/billing", "192.0.2.8"},
		{"mesh-gateway", readServices + `mesh = "write"`, "sni_cluster", "192.0.2.7"},
		{"api-gateway", readServices + `mesh = "read"`, "web.default.", "192.0.2.7"},
	} {
		_, secret := s.createProxyToken(g.kind, fmt.Sprintf(`service %q { policy = "write" } node_prefix "" { policy = "read" } %s`, g.kind, g.rules))
		s.put("/v1/agent/service/register?token="+secret, fmt.Sprintf(`{"Kind": %q, "Name": %[1]q, "Address": "192.0.2.9", "Port": 8443}`, g.kind))
		c := adsclient.Dial(timeoutCtx(t), t, adsclient.Options{Target: s.grpc.plain.listeners[0].Addr().String(), ID: g.kind, Token: secret})
		for typeURL, text := range map[string]string{adsclient.Listeners: g.listener, adsclient.Endpoints: g.endpoint} {
			if err := c.Await(typeURL, text); err != nil {
				t.Errorf("%s: waiting for %q: %v", g.kind, text, err)
			}
		}
	}
}
