package resources

import (
	_ "embed"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"

	"lictor/catalog"
)

//go:embed testdata/fields.txt
var reviewedFields string

// checkFieldsAreReviewed fails for a field that nobody has looked up in the oldest series, which would ignore it if it is newer.
func checkFieldsAreReviewed(t testing.TB, m proto.Message) {
	err := protorange.Range(m.ProtoReflect(), func(v protopath.Values) error {
		if field := v.Index(-1).Step.FieldDescriptor(); field != nil {
			if name, ok := strings.CutPrefix(string(field.FullName()), "envoy."); ok && !strings.Contains(reviewedFields, "\n"+name+"\n") {
				t.Errorf("new field %s: check that Envoy %s implements it or handle it in series.go, then add it to testdata/fields.txt", name, Oldest)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func TestRoutesForOlderEnvoy(t *testing.T) {
	const headers = `"RequestHeaders":{"Set":{"user":"x"},"Add":{"via":"y"}},"ResponseHeaders":{"Set":{"server":"z"}}`
	const spec = `"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"web",` + headers + `}]}]`
	entries := []string{
		`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":90,` + headers + `},{"Weight":10,"Service":"api"}]}`,
		`{"Kind":"service-router","Name":"web","Routes":[{"Match":{"HTTP":{"PathPrefix":"/a"}},"Destination":{` + headers + `}}]}`,
	}
	runGatewayCases(t, catalog.IngressGateway, map[string]gatewayCase{
		"1.23": {envoy: 23, spec: spec, entries: entries, want: []string{"value:x},append:false", "value:y}}", "total_weight:10000"},
			absent: []string{"append_action", "value:x}}", "value:z}}"}},
		"1.24": {envoy: 24, spec: spec, entries: entries, want: []string{"append_action:OVERWRITE"}, absent: []string{"append:", "total_weight"}},
	})
}

func TestAPIGatewayForOlderEnvoy(t *testing.T) {
	const spec = `"Listeners":[{"Name":"l","Port":443,"Protocol":"http","TLS":{"Certificates":[
		{"Kind":"file-system-certificate","Name":"a"},{"Kind":"file-system-certificate","Name":"b"}]}}]`
	entries := []string{
		`{"Kind":"file-system-certificate","Name":"a","Certificate":"/a.pem","PrivateKey":"/a.key"}`,
		`{"Kind":"file-system-certificate","Name":"b","Certificate":"/b.pem","PrivateKey":"/b.key"}`,
		`{"Kind":"http-route","Name":"r","Parents":[{"Name":"gw"}],"Rules":[{"Services":[{"Name":"web"},{"Name":"api"},{"Name":"third"}]}]}`,
	}
	runGatewayCases(t, catalog.APIGateway, map[string]gatewayCase{
		"1.24": {envoy: 24, spec: spec, entries: entries, want: []string{"/a.pem", "needs Envoy 1.25"}, absent: []string{"/b.pem"}},
		"1.23": {envoy: 23, spec: spec, entries: entries, want: []string{"total_weight:9999"}},
		"1.25": {envoy: 25, spec: spec, entries: entries, want: []string{"/a.pem", "/b.pem"}, absent: []string{"needs Envoy"}},
	})
}

func TestIPv6OutboundListenerForOlderEnvoy(t *testing.T) {
	for envoy, served := range map[Series]bool{23: false, 24: true} {
		snap := sidecarSnapshot(t, `{"Mode":"transparent"}`)
		snap.NodeAddress = "2001:db8::1"
		set, err := Generate(snap, envoy)
		if err != nil {
			t.Fatal(err)
		}
		text := renderSet(t, set)
		if !hasLine(text, "listener{name:outbound_listener") || hasLine(text, "additional_addresses") != served || hasLine(text, "needs Envoy 1.24") == served {
			t.Errorf("Envoy %s got:\n%s", envoy, text)
		}
	}
}

func TestIntentionsDifferOnlyInTheRegexEngine(t *testing.T) {
	snap := sidecarSnapshot(t, `{}`, httpDefaults)
	const access = `{"Intentions":[{"SourceName":"api","DestinationName":"web","Permissions":[
		{"Action":"deny","HTTP":{"PathRegex":"/admin.*","Header":[{"Name":"a","Contains":"b","IgnoreCase":true,"Invert":true}]}},
		{"Action":"allow","HTTP":{"Methods":["GET"]},"JWT":{"Providers":[{"Name":"idp","VerifyClaims":[{"Path":["role"],"Value":"ops"}]}]}}]}],
		"JWTProviders":{"idp":{"Issuer":"i","Audiences":["a"],"JSONWebKeySet":{"Remote":{"URI":"https://idp.test/keys"}}}}}`
	if err := json.Unmarshal([]byte(access), &snap.Config); err != nil {
		t.Fatal(err)
	}
	render := func(envoy Series) string {
		set, err := Generate(snap, envoy)
		if err != nil {
			t.Fatal(err)
		}
		return renderSet(t, set)
	}
	latest := render(Unknown)
	if !hasLine(latest, "{regex:...admin") || !hasLine(latest, "jwt_payload_idp...ops") {
		t.Fatalf("no intentions in:\n%s", latest)
	}
	for envoy := Oldest; envoy <= Recommended; envoy++ {
		want := latest
		if envoy < 25 {
			want = strings.ReplaceAll(latest, "{regex:", "{google_re2:{},regex:")
		}
		if got := render(envoy); got != want {
			t.Errorf("Envoy %s got:\n%s\nwant:\n%s", envoy, got, want)
		}
	}
}
