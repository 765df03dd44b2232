package configentry

import (
	"encoding/json"
	"slices"
	"testing"
)

func parseJSONEntry(t *testing.T, text string) *Entry {
	t.Helper()
	var form Form
	if err := json.Unmarshal([]byte(text), &form); err != nil {
		t.Fatal(err)
	}
	e, err := Parse(form)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// Consul 1.16 refuses an http-route with ResponseFilters, even if they are empty.
func TestRequestJSONHasExactlyTheFieldsThatAreSet(t *testing.T) {
	for _, text := range []string{
		`{"Kind":"http-route","Name":"r","Parents":[{"Name":"g"}],"Rules":[{"Services":[{"Name":"web"}]},{}],"Hostnames":[]}`,
		`{"Kind":"http-route","Name":"r","Rules":[{"ResponseFilters":{"Headers":[{"Set":{"a":""}}]}}]}`,
		`{"Kind":"jwt-provider","Name":"p","JSONWebKeySet":{"Remote":{"JWKSCluster":{"TLSCertificates":{"TrustedCA":{"InlineBytes":"PEM"}}}}}}`,
		`{"Kind":"mesh"}`,
		`{"Kind":"proxy-defaults","Name":"global","Config":{"a":false,"b":{"c":0,"d":null},"e":[]}}`,
		`{"Kind":"service-resolver","Name":"web","Subsets":{"all":{}},"ConnectTimeout":"1m30s"}`,
		`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":33.33,"RequestHeaders":{}}]}`,
		`{"Kind":"service-defaults","Name":"web","UpstreamConfig":{"Defaults":{"PassiveHealthCheck":{"Interval":1000,"MaxEjectionPercent":0}}}}`,
	} {
		if got, err := RequestJSON(parseJSONEntry(t, text)); err != nil || string(got) != text {
			t.Errorf("got  %s, %v\nwant %s", got, err, text)
		}
	}
}

func TestNormalJSON(t *testing.T) {
	for _, c := range []struct {
		file, stored string
		equal        bool
	}{
		{`{"Kind":"service-defaults","Name":"a","Protocol":"HTTP","Meta":{}}`, `{"Kind":"service-defaults","Name":"a","Protocol":"http","Expose":{}}`, true},
		{`{"Kind":"service-defaults","Name":"a"}`, `{"Kind":"service-defaults","Name":"a","Meta":{"team":""}}`, false},
		{`{"Kind":"service-defaults","Name":"a"}`, `{"Kind":"service-defaults","Name":"a","MaxRequestHeadersKB":0}`, false},
		{`{"Kind":"proxy-defaults","Config":{"protocol":"http"}}`, `{"Kind":"proxy-defaults","Name":"global","Protocol":"http","Config":{"protocol":"http"}}`, true},
		{`{"Kind":"service-splitter","Name":"a","Splits":[{"Weight":33.333},{"Weight":66.667,"Service":"b"}]}`,
			`{"Kind":"service-splitter","Name":"a","Splits":[{"Weight":33.33},{"Weight":66.67,"Service":"b"}]}`, true},
		{`{"Kind":"service-intentions","Name":"a","Sources":[{"Name":"*","Action":"deny"},{"Name":"b","Action":"allow"}]}`,
			`{"Kind":"service-intentions","Name":"a","Sources":[{"Name":"b","Action":"allow","Precedence":9,"Type":"consul","LegacyID":"x",
			"LegacyCreateTime":"2020-01-01T00:00:00Z"},{"Name":"*","Action":"deny"}]}`, true},
		{`{"Kind":"service-router","Name":"a","Routes":[{"Destination":{"Service":"b"}}]}`,
			`{"Kind":"service-router","Name":"a","Routes":[{"Destination":{"Service":"b","Namespace":"default"}}]}`, true},
		{`{"Kind":"jwt-provider","Name":"a","JSONWebKeySet":{"Remote":{"JWKSCluster":{"TLSCertificates":{"TrustedCA":{"InlineBytes":"PEM"}}}}}}`,
			`{"Kind":"jwt-provider","Name":"a","JSONWebKeySet":{"Remote":{"JWKSCluster":{"TLSCertificates":{"TrustedCA":{"InlineBytes":"UEVN"}}}}}}`, true},
		{`{"Kind":"http-route","Name":"a","Hostnames":[],"Rules":[{"Filters":{"Headers":[]}}]}`,
			`{"Kind":"http-route","Name":"a","Rules":[{}],"Status":{"Conditions":[{"Type":"Accepted"}]}}`, true},
		{`{"Kind":"api-gateway","Name":"a","Listeners":[{"Port":1,"Protocol":"tcp","TLS":{"Certificates":[{"Name":"c"}]}}]}`,
			`{"Kind":"api-gateway","Name":"a","Listeners":[{"Port":1,"Protocol":"tcp","TLS":{"Certificates":[{"Kind":"inline-certificate","Name":"c"}]}}]}`, true},
	} {
		stored, unknown, err := ParseResponse([]byte(c.stored))
		if err != nil || unknown != nil {
			t.Fatalf("%s: %v, %v", c.stored, unknown, err)
		}
		a, errA := NormalJSON(parseJSONEntry(t, c.file))
		b, errB := NormalJSON(stored)
		if errA != nil || errB != nil || slices.Equal(a, b) != c.equal {
			t.Errorf("equal must be %t: %v, %v\n%s%s", c.equal, errA, errB, a, b)
		}
		if again, err := NormalJSON(parseJSONEntry(t, string(b))); err != nil || !slices.Equal(again, b) {
			t.Errorf("%s has become %s, %v", b, again, err)
		}
	}
}

func TestParseResponseNamesUnknownFieldsThatAreSet(t *testing.T) {
	e, unknown, err := ParseResponse([]byte(`{"Kind":"service-defaults","Name":"a","Unset":{"A":""},"Expose":{"New":1},"ModifyIndex":18446744073709551615}`))
	if err != nil || !slices.Equal(unknown, []string{"Expose.New"}) || e.ModifyIndex != 1<<64-1 {
		t.Errorf("got %+v, %q, %v", e, unknown, err)
	}
}
