package configentry

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/state"
)

func newService(t testing.TB) *Service {
	t.Helper()
	log, err := state.NewLocal(1, append(Tables(), catalog.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	return &Service{Log: log, Warnings: ratelimit.NewThrottle(time.Minute)}
}

// write writes an entry as a client would and returns the error text.
func (s *Service) write(t testing.TB, text string) string {
	t.Helper()
	var f Form
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	e, err := Parse(f)
	if err == nil {
		_, err = s.Put(t.Context(), acl.AllowAll(), &Put{Entry: *e})
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func (s *Service) show(t testing.TB, kind, name string) string {
	t.Helper()
	e := Find(s.Log.DB().Read(), kind, name)
	if e == nil {
		return ""
	}
	text, err := json.Marshal(e)
	if err != nil {
		t.Fatal(err)
	}
	var m map[string]any
	if err := json.Unmarshal(text, &m); err != nil {
		t.Fatal(err)
	}
	for _, k := range []string{"Hash", "CreateIndex", "ModifyIndex"} {
		delete(m, k)
	}
	if text, err = json.Marshal(m); err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestStoredForm(t *testing.T) {
	for _, c := range []struct{ in, kind, name, out string }{
		{`{"kind":"service-defaults","name":"Web","protocol":"HTTP","max_inbound_connections":"3"}`, ServiceDefaults, "web",
			`{"Expose":{},"Kind":"service-defaults","MaxInboundConnections":3,"MeshGateway":{},"Name":"Web","Protocol":"http","TransparentProxy":{}}`},
		{`{"Kind":"service-defaults","Name":"h","MaxRequestHeadersKB":96}`, ServiceDefaults, "h",
			`{"Expose":{},"Kind":"service-defaults","MaxRequestHeadersKB":96,"MeshGateway":{},"Name":"h","Protocol":"","TransparentProxy":{}}`},
		{`{"Kind":"api-gateway","Name":"h","Listeners":[{"Port":1,"Protocol":"http","max_request_headers_kb":96}]}`, APIGateway, "h",
			`{"Kind":"api-gateway","Listeners":[{"Hostname":"","MaxRequestHeadersKB":96,"Name":"","Port":1,"Protocol":"http","TLS":{"Certificates":null,"CipherSuites":null,"MaxVersion":"","MinVersion":""}}],"Name":"h","Status":{"Conditions":null}}`},
		{`{"Kind":"mesh","Meta":null}`, Mesh, "mesh", `{"Kind":"mesh","TransparentProxy":{}}`},
		{`{"Kind":"service-resolver","Name":"r","ConnectTimeout":5000000000,"Subsets":{"a":{}}}`, ServiceResolver, "r",
			`{"ConnectTimeout":"5s","Kind":"service-resolver","Name":"r","Subsets":{"a":{}}}`},
		{`{"Kind":"ingress-gateway","Name":"g","Listeners":{"Port":1,"Services":{"Name":"a"}}}`, IngressGateway, "g",
			`{"Kind":"ingress-gateway","Listeners":[{"Port":1,"Protocol":"tcp","Services":[{"Hosts":null,"Name":"a"}]}],"Name":"g","TLS":{"Enabled":false}}`},
		{`{"Kind":"service-intentions","Name":"d","Sources":[{"Name":"*","Action":"deny"},{"Name":"a","Action":"allow"}]}`, ServiceIntentions, "d",
			`{"Kind":"service-intentions","Name":"d","Sources":[{"Action":"allow","Name":"a","Precedence":9,"Type":"consul"},{"Action":"deny","Name":"*","Precedence":8,"Type":"consul"}]}`},
		{`{"Kind":"proxy-defaults","Name":"global","Config":{"a":null,"b":[{"c":1}]}}`, ProxyDefaults, "global",
			`{"AccessLogs":{},"Config":{"a":null,"b":[{"c":1}]},"Expose":{},"Kind":"proxy-defaults","MeshGateway":{},"Name":"global","TransparentProxy":{}}`},
		{`{"Kind":"api-gateway","Name":"g","Listeners":[{"Name":"l","Port":80,"Protocol":"http","TLS":{"TLSMaxVersion":null,"tls_min_version":"TLSv1_2"}}]}`, APIGateway, "g", ""},
	} {
		s := newService(t)
		err := s.write(t, c.in)
		if c.out == "" && err == "" || c.out != "" && err != "" {
			t.Errorf("%s: %s", c.in, err)
		}
		if d := cmp.Diff(c.out, s.show(t, c.kind, c.name)); d != "" {
			t.Errorf("%s: -want +got\n%s", c.in, d)
		}
	}
}

// Namespace and Partition are read back as written, so that clients such as Terraform see no difference.
func TestDefaultNamespacesArePreserved(t *testing.T) {
	s := newService(t)
	if err := s.write(t, `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`); err != "" {
		t.Fatal(err)
	}
	for _, c := range []struct{ kind, rest string }{
		{ServiceRouter, `"Routes":[{"Destination":{"Namespace":"default","Partition":"default","Service":"web"}}]`},
		{ServiceSplitter, `"Splits":[{"Namespace":"default","Partition":"default","Service":"web","Weight":100}]`},
		{ServiceResolver, `"Redirect":{"Namespace":"default","Partition":"default","Service":"other"}`},
		{ServiceResolver, `"Failover":{"*":{"Namespace":"default","Service":"other"}}`},
		{ServiceResolver, `"Failover":{"*":{"Targets":[{"Namespace":"default","Partition":"default","Service":"other"}]}}`},
	} {
		want := fmt.Sprintf(`{"Kind":%q,"Name":"web",%s}`, c.kind, c.rest)
		if err := s.write(t, want); err != "" {
			t.Errorf("%s: %s", want, err)
		}
		var sorted map[string]any
		if err := json.Unmarshal([]byte(want), &sorted); err != nil {
			t.Fatal(err)
		}
		text, _ := json.Marshal(sorted)
		if d := cmp.Diff(string(text), s.show(t, c.kind, "web")); d != "" {
			t.Errorf("-want +got\n%s", d)
		}
	}
}

func TestInvalidEntriesAreRejected(t *testing.T) {
	s := newService(t)
	for _, valid := range []string{
		`{"Kind":"service-defaults","Name":"web","Protocol":"http"}`,
		`{"Kind":"service-defaults","Name":"api","Protocol":"grpc"}`,
		`{"Kind":"service-resolver","Name":"web","Subsets":{"v1":{}},"Failover":{"*":{"Datacenters":["dc2"]}}}`,
	} {
		if err := s.write(t, valid); err != "" {
			t.Fatal(valid, err)
		}
	}
	for in, want := range map[string]string{
		`{}`:                          "Payload does not contain a kind/Kind key",
		`{"Kind":null,"Name":"x"}`:    "invalid config entry kind",
		`{"Kind":7}`:                  "invalid config entry kind: 7",
		`{"Kind":"service-defaults"}`: "Name is required",
		`{"Kind":"service-defaults","Name":"x","Odd":1,"Even":{"a":2}}`:                                                `invalid config key "Odd"`,
		`{"Kind":"service-defaults","Name":"x","Expose":{"Paths":[{"Odd":1}]}}`:                                        `invalid config key "Expose.Paths[0].Odd"`,
		`{"Kind":"service-defaults","Name":"x","Expose":7}`:                                                            "'Expose' expected a map",
		`{"Kind":"service-defaults","Name":"x","MaxInboundConnections":"many"}`:                                        "cannot parse 'MaxInboundConnections'",
		`{"Kind":"service-defaults","Name":"x","UpstreamConfig":{"Overrides":[null]}}`:                                 "Name is required",
		`{"Kind":"service-router","Name":"web","Routes":[{"Match":{"HTTP":{"Header":[{"Name":"x"}]}}}]}`:               "should only contain one of",
		`{"Kind":"service-splitter","Name":"web","Splits":[]}`:                                                         "no splits configured",
		`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":100,"ServiceSubset":"v9"}]}`:                      `does not have a subset named "v9"`,
		`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":50},{"Weight":50,"Service":"api"}]}`:              `service "api" has "grpc" which is not "http"`,
		`{"Kind":"service-resolver","Name":"a","Redirect":{"Service":"a"}}`:                                            "circular",
		`{"Kind":"service-resolver","Name":"a","Redirect":{"Partition":"default"}}`:                                    "Redirect is empty",
		`{"Kind":"service-resolver","Name":"a","Redirect":{"Namespace":"default"}}`:                                    "Redirect.Namespace defined without Redirect.Service",
		`{"Kind":"service-resolver","Name":"a","Redirect":{"Service":"b","Namespace":"other"}}`:                        "enterprise-only",
		`{"Kind":"service-resolver","Name":"a","Redirect":{"Service":"b","Partition":"other"}}`:                        "enterprise-only",
		`{"Kind":"service-resolver","Name":"a","Failover":{"*":{"Namespace":"other"}}}`:                                "enterprise-only",
		`{"Kind":"service-resolver","Name":"a","Failover":{"*":{"Targets":[{"Service":"b","Partition":"other"}]}}}`:    "enterprise-only",
		`{"Kind":"service-resolver","Name":"a","Failover":{"*":{"Targets":[null]}}}`:                                   "Targets[0] is empty",
		`{"Kind":"service-intentions","Name":"d","Sources":[null]}`:                                                    "Sources[0].Name is required",
		`{"Kind":"service-intentions","Name":"d","Sources":[{"Name":"a","Permissions":[null]}]}`:                       "Permissions[0].Action",
		`{"Kind":"jwt-provider","Name":"p","JSONWebKeySet":{}}`:                                                        "exactly one of Local or Remote",
		`{"Kind":"jwt-provider","Name":"p","JSONWebKeySet":{"Local":{"Filename":"f"}},"Locations":[null]}`:             "exactly one of",
		`{"Kind":"exported-services","Name":"default","Services":[{"Name":"web","Consumers":[{"Peer":"p"}]}]}`:         "cross-datacenter failover",
		`{"Kind":"ingress-gateway","Name":"g","Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"api"}]}]}`: "does not match defined listener protocol",
		`{"Kind":"sameness-group","Name":"g"}`:                                                                         "enterprise-only",
		`{"Kind":"bound-api-gateway","Name":"g"}`:                                                                      "is read-only",
		`{"Kind":"api-gateway","Name":"g"}`:                                                                            "Listeners must not be empty",
		`{"Kind":"http-route","Name":"r","Rules":[{"Matches":[{"Method":"odd"}]}]}`:                                    "invalid method",
		`{"Kind":"control-plane-request-limit","Name":"l"}`:                                                            "invalid config entry kind",
		`{"Kind":"service-defaults","Name":"x","Namespace":"other"}`:                                                   "enterprise-only",
	} {
		before := s.Log.DB().Read().Changed(Entries.Name())
		if got := s.write(t, in); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", in, got, want)
		}
		if s.Log.DB().Read().Changed(Entries.Name()) != before {
			t.Errorf("%s: a rejected write changed the table", in)
		}
	}
}

// Envoy silently ignores a certificate with a short key.
func TestCertificateKeyLength(t *testing.T) {
	s := newService(t)
	for bits, want := range map[int]string{1024: "2048 bits", 2048: ""} {
		key, err := rsa.GenerateKey(rand.Reader, bits)
		if err != nil {
			t.Fatal(err)
		}
		self := &x509.Certificate{SerialNumber: big.NewInt(1)}
		der, err := x509.CreateCertificate(rand.Reader, self, self, &key.PublicKey, key)
		if err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(map[string]string{"Kind": InlineCertificate, "Name": "c",
			"Certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
			"PrivateKey":  string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.write(t, string(text)); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%d bits: got %q, want %q", bits, got, want)
		}
	}
}

// A negative timeout disables the timeout, whereas 0 selects the proxy's default.
func TestNegativeTimeouts(t *testing.T) {
	s := newService(t)
	for _, in := range []string{
		`{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`,
		`{"Kind":"service-resolver","Name":"web","RequestTimeout":"-1s"}`,
		`{"Kind":"service-router","Name":"web","Routes":[{"Destination":{"IdleTimeout":"-1s","RequestTimeout":"-1s"}}]}`,
	} {
		if err := s.write(t, in); err != "" {
			t.Errorf("%s: %s", in, err)
		}
	}
	if got := s.write(t, `{"Kind":"service-resolver","Name":"web","ConnectTimeout":"-1s"}`); !strings.Contains(got, "Bad ConnectTimeout") {
		t.Errorf("negative ConnectTimeout: got %q", got)
	}
}

// An entry that others depend on cannot be deleted or changed incompatibly.
func TestCrossEntryConsistency(t *testing.T) {
	s := newService(t)
	for _, valid := range []string{
		`{"Kind":"service-defaults","Name":"web","Protocol":"http"}`,
		`{"Kind":"service-defaults","Name":"admin","Protocol":"http"}`,
		`{"Kind":"service-resolver","Name":"admin","Subsets":{"v1":{}}}`,
		`{"Kind":"service-router","Name":"web","Routes":[{"Match":null,"Destination":null},{"Destination":{"Service":"admin","ServiceSubset":"v1"}}]}`,
		`{"Kind":"ingress-gateway","Name":"g","Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"admin"}]}]}`,
	} {
		if err := s.write(t, valid); err != "" {
			t.Fatal(valid, err)
		}
	}
	for in, want := range map[string]string{
		`{"Kind":"service-defaults","Name":"admin","Protocol":"grpc"}`: "inconsistent protocols",
		`{"Kind":"service-defaults","Name":"web"}`:                     `service "admin" has "http" which is not "tcp"`,
		`{"Kind":"service-resolver","Name":"admin"}`:                   `does not have a subset named "v1"`,
	} {
		if got := s.write(t, in); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", in, got, want)
		}
	}
	for _, d := range []Delete{{Kind: ServiceDefaults, Name: "web"}, {Kind: ServiceDefaults, Name: "ADMIN"}, {Kind: ServiceResolver, Name: "admin"}} {
		if _, err := s.Delete(t.Context(), acl.AllowAll(), &d); err == nil {
			t.Errorf("deleted: %+v", d)
		}
	}
	for _, d := range []Delete{{Kind: IngressGateway, Name: "g"}, {Kind: ServiceRouter, Name: "web"}, {Kind: ServiceResolver, Name: "admin"}, {Kind: ServiceDefaults, Name: "web"}} {
		if done, err := s.Delete(t.Context(), acl.AllowAll(), &d); err != nil || !done {
			t.Errorf("%+v: %v, %v", d, done, err)
		}
	}
}

// The config entry reference forbids these values.
func TestDocumentedRestrictions(t *testing.T) {
	s := newService(t)
	for _, c := range []struct{ in, want string }{
		{`{"Kind":"service-resolver","Name":"a","Subsets":{"V_1":{}}}`, `Subset "V_1" is invalid`},
		{`{"Kind":"service-resolver","Name":"a","Subsets":{"v1-":{}}}`, `Subset "v1-" is invalid`},
		{`{"Kind":"service-resolver","Name":"a","LoadBalancer":{"Policy":"maglev","HashPolicies":[{"Field":"cookie","FieldValue":"c","CookieConfig":{"Session":true,"TTL":"5s"}}]}}`, "a session cookie has no TTL"},
		{`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":50},{"Weight":50,"Service":"web"}]}`, "more than once"},
		{`{"Kind":"service-defaults","Name":"x","Destination":{"Addresses":["*.example.com"],"Port":1}}`, "as an IP or Hostname"},
		{`{"Kind":"service-defaults","Name":"x","UpstreamConfig":{"Overrides":[{"Name":"a","Peer":"*"}]}}`, "Wildcard peer"},
		{`{"Kind":"ingress-gateway","Name":"g","TLS":{"Enabled":true},"Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"web","Hosts":["*"]}]}]}`, "not allowed with TLS"},
		{`{"Kind":"ingress-gateway","Name":"g","Listeners":[{"Port":1,"Services":[{"Name":"web","ResponseHeaders":{"Remove":["a"]}}]}]}`, "Changing headers"},
		{`{"Kind":"jwt-provider","Name":"p","JSONWebKeySet":{"Remote":{"URI":"https://a","JWKSCluster":{"DiscoveryType":"odd"}}}}`, "DiscoveryType"},
		{`{"Kind":"jwt-provider","Name":"p","JSONWebKeySet":{"Remote":{"URI":"https://a","JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"f"},"CaCertificateProviderInstance":{}}}}}}`, "only one of"},
		{`{"Kind":"jwt-provider","Name":"p","JSONWebKeySet":{"Remote":{"URI":"https://a","JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"f","InlineString":"s"}}}}}}`, "exactly one of"},
	} {
		if got := s.write(t, c.in); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.in, got, c.want)
		}
	}
}

func TestSplitsWithHeadersMayShareADestination(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, allHTTP)
	const plain, request = `{"Weight":50}`, `{"Weight":50,"RequestHeaders":{"Set":{"a":"b"}}}`
	entry := func(splits ...string) string {
		return `{"Kind":"service-splitter","Name":"web","Splits":[` + strings.Join(splits, ",") + `]}`
	}
	s.mustWrite(t, entry(plain, request), entry(request, plain), entry(request, request), entry(plain, `{"Weight":50,"ResponseHeaders":{}}`))
	for in, want := range map[string]string{
		entry(plain, request, `{"Weight":0}`): "more than once",
		entry(plain, request, request):        "must be 100",
	} {
		if got := s.write(t, in); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", in, got, want)
		}
	}
}

// An entry's dependencies must exist when it is written, and cannot be deleted while it references them.
func TestEntryDependencies(t *testing.T) {
	s := newService(t)
	const (
		provider   = `{"Kind":"jwt-provider","Name":"okta","JSONWebKeySet":{"Local":{"Filename":"f"}}}`
		whole      = `{"Kind":"service-intentions","Name":"web","JWT":{"Providers":[{"Name":"okta"}]},"Sources":[{"Name":"*","Action":"allow"}]}`
		part       = `{"Kind":"service-intentions","Name":"api","Sources":[{"Name":"a","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/"},"JWT":{"Providers":[{"Name":"okta"}]}}]}]}`
		permissive = `{"Kind":"service-defaults","Name":"old","MutualTLSMode":"permissive"%s}`
		everywhere = `{"Kind":"proxy-defaults","Name":"global","MutualTLSMode":"permissive"}`
	)
	write := func(text, want string) {
		t.Helper()
		if err := s.write(t, text); !strings.Contains(err, want) || (want == "") != (err == "") {
			t.Errorf("%s: got %q, want %q", text, err, want)
		}
	}
	remove := func(kind, name, want string) {
		t.Helper()
		_, err := s.Delete(t.Context(), acl.AllowAll(), &Delete{Kind: kind, Name: name})
		if got := fmt.Sprint(err); got != want {
			t.Errorf("%s %s: %s, not %s", kind, name, got, want)
		}
	}
	write(`{"Kind":"service-defaults","Name":"api","Protocol":"http"}`, "")
	write(whole, "okta")
	write(`{"Kind":"service-intentions","Name":"web","JWT":{"Providers":[{"Name":"*"}]},"Sources":[{"Name":"*","Action":"allow"}]}`, "") // any provider
	write(part, "okta")
	exact, err := Exact(&Intention{SourceName: "a", DestinationName: "api", Permissions: []*Permission{nil, {Action: Allow,
		JWT: &JWTRequirement{Providers: []*JWTProviderRef{{Name: "okta"}}}}}}, UpsertIntention)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.ChangeIntention(t.Context(), acl.AllowAll(), exact); err == nil || !strings.Contains(err.Error(), "okta") {
		t.Error(err)
	}
	write(provider, "")
	for name, text := range map[string]string{"web": whole, "api": part} {
		write(text, "")
		remove(JWTProvider, "OKTA", "cannot delete jwt provider config entry referenced by an intention. Provider name: okta, intention name: "+name)
		remove(ServiceIntentions, name, "<nil>")
	}
	remove(JWTProvider, "okta", "<nil>")
	remove(ProxyDefaults, "other", `invalid name ("other"), only "global" is supported`)

	write(fmt.Sprintf(permissive, ""), "AllowEnablingPermissiveMutualTLS")
	write(everywhere, "AllowEnablingPermissiveMutualTLS")
	write(`{"Kind":"mesh","AllowEnablingPermissiveMutualTLS":true}`, "")
	write(fmt.Sprintf(permissive, ""), "")
	write(`{"Kind":"mesh"}`, "")
	write(fmt.Sprintf(permissive, `,"Protocol":"http"`), "") // already permissive
	write(everywhere, "AllowEnablingPermissiveMutualTLS")
}

// Bootstrap configuration may list an entry before its dependencies.
func TestBootstrapInAnyOrder(t *testing.T) {
	s := newService(t)
	err := s.Ensure(t.Context(), []map[string]any{
		{"Kind": ServiceDefaults, "Name": "old", "MutualTLSMode": "permissive"}, {"Kind": Mesh, "AllowEnablingPermissiveMutualTLS": true},
	})
	if err != nil || !strings.Contains(s.show(t, ServiceDefaults, "old"), "permissive") {
		t.Error(err)
	}
}

func TestCheckAndSet(t *testing.T) {
	s := newService(t)
	put := func(protocol string, cas bool, index uint64) bool {
		e, err := Parse(Form{"Kind": ServiceDefaults, "Name": "web", "Protocol": protocol})
		if err != nil {
			t.Fatal(err)
		}
		done, err := s.Put(t.Context(), acl.AllowAll(), &Put{Entry: *e, CAS: cas, Index: index})
		if err != nil {
			t.Fatal(err)
		}
		return done
	}
	at := func() uint64 { return Find(s.Log.DB().Read(), ServiceDefaults, "web").ModifyIndex }
	if !put("http", true, 0) || put("grpc", true, 0) || put("grpc", true, at()+1) {
		t.Error("check-and-set must succeed only with the current index")
	}
	first := at()
	if !put("http", false, 0) || !put("http", true, 77) || at() != first {
		t.Error("an unchanged entry was rewritten")
	}
	if !put("grpc", true, first) || at() == first {
		t.Error("check-and-set with the current index did not update the entry")
	}
	if done, _ := s.Delete(t.Context(), acl.AllowAll(), &Delete{Kind: ServiceDefaults, Name: "web", CAS: true, Index: first}); done {
		t.Error("check-and-set delete succeeded with a stale index")
	}
}

// Gateways map to their services, and a change wakes blocking queries.
func TestGateways(t *testing.T) {
	s := newService(t)
	tx := s.Log.DB().Read()
	if names, _ := (Gateways{}).GatewaysFor(tx, IngressGateway, "web"); len(names) != 0 {
		t.Error(names)
	}
	if err := s.write(t, `{"Kind":"ingress-gateway","Name":"g","Listeners":[{"Port":1,"Protocol":"tcp","Services":[{"Name":"Web","RequestHeaders":{}}]}]}`); err != "" {
		t.Fatal(err)
	}
	if !tx.Watch().Fired() {
		t.Error("the blocking query was not woken")
	}
	tx = s.Log.DB().Read()
	if names, at := (Gateways{}).GatewaysFor(tx, IngressGateway, "web"); len(names) != 1 || names[0] != "g" || at == 0 {
		t.Error(names, at)
	}
	if rows, _ := (Gateways{}).ServicesOf(tx, "g"); len(rows) != 1 || rows[0].Service.Name != "Web" || rows[0].Port != 1 {
		t.Errorf("%+v", rows)
	}
}

// A wildcard covers all registered services that the entry does not name. An ingress gateway also requires the listener's protocol.
func TestGatewayWildcards(t *testing.T) {
	s := newService(t)
	for _, i := range []*catalog.Instance{{ID: "a", Service: "a"}, {ID: "B", Service: "B"}, {ID: "c", Service: "c"}, {ID: "g", Service: "g", Kind: "mesh-gateway"},
		{ID: "consul", Service: "consul"}, sidecar("a"), sidecar("c")} {
		if _, err := s.Log.Apply(t.Context(), &catalog.Register{Node: "n", Address: "10.0.0.1", Service: i}); err != nil {
			t.Fatal(err)
		}
	}
	for _, text := range []string{
		`{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":"*"},{"Name":"b","SNI":"x"}]}`,
		`{"Kind":"service-defaults","Name":"c","Protocol":"http"}`,
		`{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"*"}]}]}`,
	} {
		if err := s.write(t, text); err != "" {
			t.Fatal(err)
		}
	}
	tx := s.Log.DB().Read()
	list := func(gateway string) (names []string) {
		rows, _ := (Gateways{}).ServicesOf(tx, gateway)
		for _, r := range rows {
			names = append(names, fmt.Sprint(r.Service.Name, r.FromWildcard, r.SNI))
		}
		return names
	}
	if got, want := list("out"), []string{"atrue", "bfalsex", "ctrue"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := list("in"), []string{"ctrue"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if _, err := s.Log.Apply(t.Context(), &catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.Instance{ID: "d", Service: "d"}}); err != nil {
		t.Fatal(err)
	}
	if !tx.Watch().Fired() {
		t.Error("the blocking query was not woken by a new service")
	}
}

// Named services are exported, and a wildcard exports the whole catalog. Changes to either wake blocking queries.
func TestExported(t *testing.T) {
	s := newService(t)
	list := func(filter string) (string, *state.Tx) {
		tx := s.Log.DB().Read()
		rows, _, err := s.Exported(tx, acl.AllowAll(), &Exported{Filter: filter})
		if err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(rows)
		if err != nil {
			t.Fatal(err)
		}
		return string(text), tx
	}
	got, tx := list("")
	if got != "[]" {
		t.Errorf("got %s, want no exported services", got)
	}
	if err := s.write(t, `{"Kind":"exported-services","Name":"default","Services":[{"Name":"web","Consumers":[{"Peer":"west"},{"Peer":"east"}]},{"Name":"*","Consumers":[{"Peer":"north"},{"Peer":"north"}]}]}`); err != "" {
		t.Fatal(err)
	}
	if !tx.Watch().Fired() {
		t.Error("the blocking query was not woken by the entry")
	}
	if got, tx = list(""); got != `[{"Service":"web","Consumers":{"Peers":["east","west"]}}]` {
		t.Error(got)
	}
	for _, name := range []string{"Web", "db", "consul"} {
		if _, err := s.Log.Apply(t.Context(), &catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.Instance{ID: name, Service: name}}); err != nil {
			t.Fatal(err)
		}
	}
	if !tx.Watch().Fired() {
		t.Error("the blocking query was not woken by a new service")
	}
	if got, _ = list(""); got != `[{"Service":"db","Consumers":{"Peers":["north"]}},{"Service":"web","Consumers":{"Peers":["east","north","west"]}}]` {
		t.Error(got)
	}
	if got, _ = list("west in Consumers.Peers"); !strings.HasPrefix(got, `[{"Service":"web",`) {
		t.Error(got)
	}
	if got, _ = list("south in Consumers.Peers"); got != "[]" {
		t.Error(got)
	}
	var denial *acl.Denial
	if _, _, err := s.Exported(s.Log.DB().Read(), acl.DenyAll(), &Exported{}); !errors.As(err, &denial) {
		t.Error(err)
	}
}

// Nanoseconds fields are returned as numbers even if they were written as strings.
func TestDurationsAsNumbers(t *testing.T) {
	s := newService(t)
	if err := s.write(t, `{"Kind":"service-resolver","Name":"w","ConnectTimeout":"5s","LoadBalancer":{"Policy":"ring_hash","HashPolicies":[{"Field":"cookie","FieldValue":"c","CookieConfig":{"TTL":"2s"}}]}}`); err != "" {
		t.Fatal(err)
	}
	shown, err := json.Marshal(Find(s.Log.DB().Read(), ServiceResolver, "w"))
	if err != nil || !strings.Contains(string(shown), `"TTL":2000000000`) || !strings.Contains(string(shown), `"ConnectTimeout":"5s"`) {
		t.Errorf("%s %v", shown, err)
	}
}

// Any input is either rejected or stored in a form that parses and validates again.
func FuzzParse(f *testing.F) {
	for kind := range kinds {
		f.Add(`{"Kind":"` + kind + `","Name":"default","Routes":[{}],"Splits":[{"Weight":100}],"Sources":[{"Name":"a","Action":"allow"}]}`)
		f.Add(`{"Kind":"` + kind + `","Name":"global","Listeners":[null],"Services":[null],"Rules":[null],"JSONWebKeySet":null,"Config":{"protocol":1}}`)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var form Form
		if json.Unmarshal([]byte(text), &form) != nil {
			return
		}
		e, err := Parse(form)
		if err != nil {
			return
		}
		s := newService(t)
		if _, err := s.Put(t.Context(), acl.AllowAll(), &Put{Entry: *e}); err != nil {
			return
		}
		stored := Find(s.Log.DB().Read(), e.Kind, e.Name)
		shown, err := json.Marshal(stored)
		if err != nil {
			t.Fatal(err)
		}
		var decoded Form
		if err := json.Unmarshal(shown, &decoded); err != nil {
			t.Fatal(err)
		}
		reparsed, err := Parse(decoded)
		if err != nil {
			t.Fatalf("%s: %v", shown, err)
		}
		if err := Check(reparsed); err != nil {
			t.Fatalf("%s: %v", shown, err)
		}
	})
}

const (
	allHTTP = `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`
	webHTTP = `{"Kind":"service-defaults","Name":"web","Protocol":"http"}`
)
