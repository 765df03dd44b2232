package agent

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/mesh/ca"
)

// leafOf requests a service's leaf certificate and verifies it against its key and the CA roots.
func (s *testAgent) leafOf(service string) (l ca.Leaf) {
	s.t.Helper()
	status, text := s.call("GET", "/v1/agent/connect/ca/leaf/"+service, "")
	if status != http.StatusOK {
		s.t.Fatalf("%d %s", status, text)
	}
	if err := json.Unmarshal([]byte(text), &l); err != nil {
		s.t.Fatal(err)
	}
	pair, err := tls.X509KeyPair([]byte(l.CertPEM), []byte(l.PrivateKeyPEM))
	if err != nil {
		s.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.get("/v1/connect/ca/roots?pem=true")))
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots}); err != nil || pair.Leaf.URIs[0].String() != l.ServiceURI {
		s.t.Errorf("%s, %v", pair.Leaf.URIs, err)
	}
	return l
}

// Each agent generates and caches its own keys, and the servers sign them. A blocking query returns after a root rotation.
func TestLeafCertificates(t *testing.T) {
	const soon = `connect { test_ca_leaf_root_change_spread = "1ms" }`
	s := start(t, t.TempDir(), soon)
	c := startClient(t, s)
	serverLeaf, clientLeaf := s.leafOf("web"), c.leafOf("web")
	if serverLeaf.PrivateKeyPEM == clientLeaf.PrivateKeyPEM || serverLeaf.ServiceURI != clientLeaf.ServiceURI || serverLeaf.ModifyIndex >= clientLeaf.ModifyIndex {
		t.Errorf("%+v\n%+v", serverLeaf, clientLeaf)
	}
	if again := s.leafOf("web"); again.SerialNumber != serverLeaf.SerialNumber || again.PrivateKeyPEM != serverLeaf.PrivateKeyPEM {
		t.Errorf("the certificate was not cached: %+v", again)
	}
	if status, text := s.call("GET", "/v1/agent/connect/ca/leaf/web?dc=nowhere", ""); status != http.StatusInternalServerError || text != "No path to datacenter" {
		t.Errorf("%d %s", status, text)
	}
	for _, want := range []string{"MISS", "HIT"} {
		if got := c.request("GET", "/v1/agent/connect/ca/leaf/db", "").header.Get("X-Cache"); got != want {
			t.Errorf("X-Cache is %q, want %q", got, want)
		}
	}
	next := make(chan string, 1)
	resp := s.request("GET", "/v1/agent/connect/ca/leaf/web", "")
	go func() {
		_, text := s.call("GET", "/v1/agent/connect/ca/leaf/web?wait=1m&index="+resp.header.Get("X-Consul-Index"), "")
		next <- text
	}()
	domain := strings.TrimSuffix(s.fields(s.get("/v1/connect/ca/roots"))["TrustDomain"].(string), ".consul")
	root, err := ca.Generate(domain, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	change, _ := json.Marshal(map[string]any{"Provider": "consul", "Config": map[string]string{"PrivateKey": root.Authority.PrivateKey, "RootCert": root.Root.RootCert}})
	s.put("/v1/connect/ca/configuration", string(change))
	select {
	case text := <-next:
		if strings.Contains(text, `"`+serverLeaf.SerialNumber+`"`) || !strings.Contains(text, "PRIVATE KEY") {
			t.Errorf("after a new root: %s", text)
		}
	case <-time.After(waitTimeout):
		t.Error("the blocking query did not return")
	}
}

// /v1/agent/connect/authorize needs service:write on the target and evaluates intentions.
func TestAuthorize(t *testing.T) {
	s := startManaged(t, t.TempDir(), `default_intention_policy = "allow"`)
	s.callAs(management, "PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "http", "Protocol": "http"}`)
	for path, body := range map[string]string{
		"source=bad&destination=db":   `{"Action": "deny"}`,
		"source=web&destination=http": `{"Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/"}}]}`,
	} {
		if status, text := s.callAs(management, "PUT", "/v1/connect/intentions/exact?"+path, body); status != http.StatusOK {
			t.Fatalf("%d %s", status, text)
		}
	}
	authorize := func(token, target, source string) string {
		_, text := s.callAs(token, "POST", "/v1/agent/connect/authorize", `{"Target": "`+target+`", "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/`+source+`"}`)
		return text
	}
	_, owner := s.token(`service "db" { policy = "write" }`)
	_, reader := s.token(`service "db" { policy = "read" }`)
	for _, c := range []struct{ token, target, source, want string }{
		{owner, "db", "web", `{"Authorized":true,"Reason":"Default behavior configured by ACLs"}`},
		{owner, "db", "bad", `{"Authorized":false,"Reason":"Matched L4 intention: default/bad =\u003e default/db (Precedence: 9, Action: DENY)`},
		{management, "http", "web", `{"Authorized":false,"Reason":"Matched L7 intention: default/web =\u003e default/http (Precedence: 9, Permissions: 1)`},
		{management, "http", "other", `{"Authorized":true,`},
		{reader, "db", "web", "Permission denied"},
		{owner, "http", "web", "Permission denied"},
	} {
		if got := authorize(c.token, c.target, c.source); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s to %s: %s", c.source, c.target, got)
		}
	}
	for token, want := range map[string]string{owner: "BEGIN CERTIFICATE", reader: "Permission denied"} {
		if _, text := s.callAs(token, "GET", "/v1/agent/connect/ca/leaf/db", ""); !strings.Contains(text, want) {
			t.Errorf("want %s, got %s", want, text)
		}
	}
}
