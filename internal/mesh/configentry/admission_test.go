package configentry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"lictor/internal/acl"
)

func (s *Service) mustWrite(t testing.TB, entries ...string) {
	t.Helper()
	for _, e := range entries {
		if err := s.write(t, e); err != "" {
			t.Fatalf("%s: %s", e, err)
		}
	}
}

// replay applies an entry as a version 0 log entry, without the validation of new requests.
func (s *Service) replay(t testing.TB, text string) error {
	t.Helper()
	var f Form
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	e, err := Parse(f)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Log.Apply(t.Context(), &Put{Entry: *e})
	return err
}

func entryJSON(kind, fields string) string {
	if kind == ProxyDefaults {
		return fmt.Sprintf(`{"Kind":%q,%s}`, kind, fields)
	}
	return fmt.Sprintf(`{"Kind":%q,"Name":"web",%s}`, kind, fields)
}

func denyOf(criteria string) string {
	return `"Sources":[{"Name":"a","Permissions":[{"Action":"deny","HTTP":{` + criteria + `}}]}]`
}

func TestInvalidStoredIntentionBlocksOnlyItself(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, webHTTP)
	if err := s.replay(t, entryJSON(ServiceIntentions, denyOf(`"PathRegex":"("`))); err != nil {
		t.Fatal(err)
	}
	upsert := func(h *HTTPPermission) error {
		change, err := Exact(&Intention{SourceName: "b", DestinationName: "web", Permissions: []*Permission{{Action: Deny, HTTP: h}}}, UpsertIntention)
		if err == nil {
			_, err = s.ChangeIntention(t.Context(), acl.AllowAll(), change)
		}
		return err
	}
	if err := upsert(&HTTPPermission{Header: []HeaderPermission{{Name: ":authority", Present: true}}}); err != nil {
		t.Errorf("a valid intention beside the stored one: %v", err)
	}
	if err := upsert(&HTTPPermission{PathPrefix: "/admin "}); err == nil || !strings.Contains(err.Error(), "white space") {
		t.Errorf("an invalid one: got %v", err)
	}
}

func TestInvalidRequestsStillApplyFromTheLog(t *testing.T) {
	const mismatch = `service "db" has "tcp" which is not "http"`
	for _, c := range []struct{ kind, fields, want string }{
		{ServiceRouter, `"Routes":[{"Destination":{"RetryOn":["5xx","often"]}}]`, `invalid retry condition: "often"`},
		{ServiceRouter, `"Routes":[{"Match":{"HTTP":{"Methods":["get","take"]}}}]`, `invalid method "TAKE"`},
		{ServiceDefaults, `"UpstreamConfig":{"Overrides":[{"Name":"x","Limits":{"MaxConnections":-1}}]}`,
			"1 error occurred:\n\t* error in upstream override for x:: 1 error occurred:\n\t* max connections cannot be negative\n\n\n\n"},
		{ServiceDefaults, `"Destination":{"Addresses":["::1","::1"]}`, "2 errors occurred:\n\t* Duplicate address '::1' is not allowed\n\t* Invalid Port number 0\n\n"},
		{ServiceDefaults, `"Destination":{"Addresses":["a..b"],"Port":1}`, "as an IP or Hostname"},
		{ServiceDefaults, `"EnvoyExtensions":[{"Name":"builtin/lua"}]`, "missing Script value\n\t* unexpected Listener \"\""},
		{ServiceDefaults, `"EnvoyExtensions":[{"Name":"builtin/aws/lambda"}]`, "ARN is required"},
		{ProxyDefaults, `"EnvoyExtensions":[{"Name":"mine"}]`, "not a built-in extension"},
		{ProxyDefaults, `"AccessLogs":{"JSONFormat":"{"}`, "invalid access log json"},
		{ServiceResolver, `"Failover":{"*":{"Service":"db","Datacenters":["dc2"]}}`, mismatch},
		{ServiceResolver, `"Failover":{"*":{"Targets":[{"Service":"db"}]}}`, mismatch},
		{ServiceResolver, `"Failover":{"*":{"Targets":[{"ServiceSubset":"v1"}]}}`, `does not have a subset named "v1"`},
		{ServiceResolver, `"Redirect":{"Service":"db","Datacenter":"dc2"}`, mismatch},
		{ServiceSplitter, `"Splits":[{"Weight":100,"Service":"API"}]`, "circular splits"},
		{ServiceIntentions, `"JWT":{}`, "At least one source is required"},
		{ServiceIntentions, `"Sources":[{"Name":"a","Permissions":[{"Action":"allow","JWT":{}}]}]`, "HTTP is required"},
		{ServiceIntentions, denyOf(`"PathRegex":"/a("`), "Sources[0].Permissions[0].HTTP.PathRegex is not a valid regular expression: error parsing regexp"},
		{ServiceIntentions, denyOf(`"Header":[{"Name":"a","Regex":"\\p{Letter}"}]`), "Header[0].Regex is not a valid regular expression: RE2 has no"},
		{ServiceIntentions, denyOf(`"Header":[{"Name":"x-user: ","Present":true}]`), `Header[0].Name "x-user: " is not a valid header name`},
		{ServiceIntentions, denyOf(`"PathExact":"/admin\n"`), `PathExact "/admin\n" starts or ends with white space`},
		{ServiceIntentions, denyOf(`"PathPrefix":"/admin\u00a0"`), "PathPrefix"},
		{ServiceIntentions, denyOf(`"PathRegex":" /admin"`), `PathRegex " /admin" starts or ends with white space`},
	} {
		s := newService(t)
		s.mustWrite(t, webHTTP)
		if c.kind == ServiceSplitter {
			s.mustWrite(t, allHTTP, `{"Kind":"service-splitter","Name":"api","Splits":[{"Weight":100,"Service":"web"}]}`)
		}
		text := entryJSON(c.kind, c.fields)
		if got := s.write(t, text); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", text, got, c.want)
		}
		if err := s.replay(t, text); err != nil {
			t.Errorf("%s from the log: %v", text, err)
		}
	}
}

func TestAcceptedEntries(t *testing.T) {
	for _, c := range []struct{ kind, fields, warning string }{
		{IngressGateway, `"Listeners":[{"Port":1,"Protocol":"grpc","Services":[{"Name":"*"}]}]`, ""},
		{IngressGateway, `"TLS":{"SDS":{"ClusterName":"c"}},"Listeners":[{"Port":1,"TLS":{"SDS":{"CertResource":"r"}},"Services":[{"Name":"a"}]}]`, ""},
		{ServiceResolver, `"DefaultSubset":"v2","Subsets":[{"v1":{}},{"v2":{}}]`, ""},
		{ProxyDefaults, `"EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"script":"x","listener":"inbound"}}]`, ""},
		{ProxyDefaults, `"Mode":"odd"`, "unknown Mode"},
		{Mesh, `"Name":"mesh","Peering":{"PeerThroughMeshGateways":true}`, ""},
		{JWTProvider, `"JSONWebKeySet":{"Remote":{"URI":"https://a","JWKSCluster":{"TLSCertificates":{"CaCertificateProviderInstance":{"InstanceName":"i"}}}}}`,
			"set TrustedCA"},
		{ServiceDefaults, `"UpstreamConfig":{"Overrides":[{"Name":"a"},{"Name":"a"}]}`, "duplicate upstream"},
		{ServiceDefaults, `"UpstreamConfig":{"Defaults":{"ConnectTimeoutMs":-1}}`, "negative"},
		{ServiceRouter, `"Routes":[{"Destination":{"RequestHeaders":{"Remove":[""]}}}]`, "empty header name"},
		{ServiceResolver, `"LoadBalancer":{"Policy":"maglev","HashPolicies":[{"Terminal":true}]}`, "hash policy"},
		{JWTProvider, `"JSONWebKeySet":{"Local":{"JWKS":"eHh4"}}`, "JWKS"},
	} {
		var log bytes.Buffer
		s := newService(t)
		s.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s.mustWrite(t, webHTTP, entryJSON(c.kind, c.fields))
		if got := log.String(); !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
			t.Errorf("%s: logged %q, want %q", c.fields, got, c.warning)
		}
	}
}

func TestProtocolKeyIgnoresCase(t *testing.T) {
	s := newService(t)
	router := entryJSON(ServiceRouter, `"Routes":[]`)
	s.mustWrite(t, entryJSON(ProxyDefaults, `"Config":{"Protocol":"HTTP"}`))
	if s.replay(t, router) == nil {
		t.Error("a version 0 log entry that failed before now succeeds")
	}
	s.mustWrite(t, router)
	l7 := Intention{SourceName: "a", DestinationName: "web", Permissions: []*Permission{{Action: Allow, HTTP: &HTTPPermission{PathPrefix: "/"}}}}
	if err := s.writeIntention(t, UpsertIntention, l7); err != "" {
		t.Error(err)
	}
}

func TestUpsertIntentionValidation(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, webHTTP)
	i := Intention{SourceName: "a", DestinationName: "web", Action: Deny, Meta: map[string]string{"k": "v"}}
	legacy, changed := i, i
	legacy.ID, changed.Meta = idA, map[string]string{"k": "w"}
	l7 := Intention{SourceName: "b", DestinationName: "web", Permissions: []*Permission{{Action: Allow, HTTP: &HTTPPermission{Methods: []string{"TAKE"}}}}}
	for _, c := range []struct {
		verb string
		i    Intention
		want string
	}{
		{UpsertIntention, i, "Meta must not be specified"},
		{CreateIntention, legacy, ""},
		{UpsertIntention, changed, "Meta must not be specified, or should be unchanged during an update."},
		{UpsertIntention, i, ""},
		{UpsertIntention, l7, `Sources[1].Permissions[0].HTTP.Methods contains an invalid method "TAKE"`},
	} {
		if got := s.writeIntention(t, c.verb, c.i); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	logged, err := Exact(&l7, UpsertIntention)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Log.Apply(t.Context(), logged); err != nil {
		t.Errorf("existing log entry: %v", err)
	}
	for source, want := range map[string]string{
		"a": "Matched L4 intention: default/a => default/web (Precedence: 9, Action: DENY)",
		"b": "Matched L7 intention: default/b => default/web (Precedence: 9, Permissions: 1)",
	} {
		if got := s.verdict(t, source, "web").Reason; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFailoverIsCheckedOnceReachable(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, webHTTP)
	resolver := entryJSON(ServiceResolver, `"Subsets":{"a":{},"b":{}},"Failover":{"a":{"Service":"db"},"b":{"Targets":[{"Service":"db"}]}}`)
	if s.replay(t, resolver) == nil {
		t.Error("a version 0 log entry that failed before now succeeds")
	}
	s.mustWrite(t, resolver)
	for _, subset := range []string{"a", "b"} {
		router := entryJSON(ServiceRouter, `"Routes":[{},{"Destination":{"ServiceSubset":"`+subset+`"}}]`)
		if got := s.write(t, router); !strings.Contains(got, "inconsistent protocols") {
			t.Errorf("route to subset %s: %q", subset, got)
		}
	}
}

func TestBootstrapAcceptsEntriesThatTheAPIRejects(t *testing.T) {
	for _, c := range []struct{ kind, fields, stored string }{
		{ServiceRouter, `"Routes":[{"Destination":{"RetryOn":["often"]}},{"Match":{"HTTP":{"Methods":["take"]}}}]`, `"TAKE"`},
		{ServiceDefaults, `"UpstreamConfig":{"Defaults":{"Protocol":"HTTP","Limits":{"MaxConnections":-1}}}`, `"http"`},
		{ServiceDefaults, `"Destination":{"Addresses":["a..b","a..b"],"Port":1}`, `["a..b","a..b"]`},
		{ServiceDefaults, `"EnvoyExtensions":[{"Name":"builtin/lua"}]`, "builtin/lua"},
		{ProxyDefaults, `"EnvoyExtensions":[{"Name":"mine"}],"AccessLogs":{"JSONFormat":"{"}`, "mine"},
		{ServiceIntentions, `"JWT":{"Providers":[{"Name":"p"}]}`, "Providers"},
		{ServiceIntentions, `"Sources":[{"Name":"a","Permissions":[{"Action":"deny","HTTP":{"Methods":["TAKE"]}}]}]`, `"Precedence":9`},
		{ServiceIntentions, denyOf(`"PathRegex":"( "`), `"PathRegex":"( "`},
	} {
		s := newService(t)
		if c.kind != ServiceDefaults {
			s.mustWrite(t, webHTTP)
		}
		var form Form
		if err := json.Unmarshal([]byte(entryJSON(c.kind, c.fields)), &form); err != nil {
			t.Fatal(err)
		}
		e, err := Parse(form)
		if err != nil {
			t.Fatal(err)
		}
		if strict, lenient := Check(e), CheckBootstrap(e); strict == nil || lenient != nil {
			t.Errorf("%s: Check: %v, CheckBootstrap: %v", c.fields, strict, lenient)
		}
		err = s.Ensure(t.Context(), []map[string]any{form})
		if got := s.show(t, e.Kind, e.Name); err != nil || !strings.Contains(got, c.stored) {
			t.Errorf("%s: stored %q, error %v", c.fields, got, err)
		}
	}
}

func TestDestinationAddresses(t *testing.T) {
	long := strings.Repeat("a", 63)
	for address, want := range map[string]bool{
		"::1": true, "_a.example.com.": true, long: true,
		"": false, ".a": false, "a..": false, "*.a": false, long + "a": false, strings.Repeat(long+".", 4): false,
	} {
		if got := isIPOrHostname(address); got != want {
			t.Errorf("%q: got %v", address, got)
		}
	}
}
