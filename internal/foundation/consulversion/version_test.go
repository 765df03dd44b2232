package consulversion

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Version{
		"1.16": v1(16, 0), "v1.16.4+ent": v1(16, 4), "1.7.3:8b4a3d95": v1(7, 3), "1.9.0dev:": v1(9, 0), "2.0.1-rc1": {2, 0, 1},
		"": {}, "1": {}, "1.": {}, "1.x": {}, "0.0": {}, "1.2.3.4": {}, "latest": {},
	} {
		if got, err := Parse(text); got != want || (err != nil) != want.IsZero() {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
}

func TestComparisons(t *testing.T) {
	type facts struct{ tooOld, tooNew, wasRun, tokensByService, namedPorts bool }
	for text, want := range map[string]facts{
		"0.9.3": {tooOld: true}, "1.6.10": {tooOld: true}, "1.7.0": {wasRun: true}, "1.15.9": {}, "1.16.0": {wasRun: true},
		"1.16.4": {wasRun: true, tokensByService: true}, "1.21.9": {wasRun: true, tokensByService: true},
		"1.22.0": {tokensByService: true, namedPorts: true}, "2.1.9": {tokensByService: true, namedPorts: true},
		"2.2.0": {tooNew: true, tokensByService: true, namedPorts: true}, "unknown": {tokensByService: true},
	} {
		v := Of(text)
		if got := (facts{v.TooOld(), v.TooNew(), v.WasRun(), v.Has(TokensByService), v.Has(NamedPorts)}); got != want {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
	if got := OldestOf([]string{"", "1.16.4", "1.9.1", "", "1.21.4"}); got != v1(9, 1) {
		t.Errorf("the oldest version is %v", got)
	}
}

// The file has config entries that Consul 1.16.4 stored, and others with the error that it returned.
func TestTableAgreesWithConsul116(t *testing.T) {
	lines, err := os.ReadFile("testdata/consul-1.16.4.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(lines) {
		var r struct {
			Entry map[string]any
			Error string
		}
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		kind := r.Entry["Kind"].(string)
		for v, want := range map[Version]bool{v1(16, 4): r.Error == "", Newest: true} {
			if missing := v.MissingFields(kind, r.Entry); (v.HasKind(kind) && len(missing) == 0) != want {
				t.Errorf("%s has the kind: %t, and lacks %v of %s", v, v.HasKind(kind), missing, line)
			}
		}
	}
}

func TestFieldsWithTheSameName(t *testing.T) {
	for _, tc := range []struct{ version, kind, text, want string }{
		{"1.13", "service-intentions", `{"Sources": [{"Peer": "a"}]}`, ""},
		{"1.13", "exported-services", `{"Services": [{"Consumers": [{"Peer": "a"}, {"Peer": "b"}]}]}`, "Consumers.Peer"},
		{"1.14", "service-defaults", `{"UpstreamConfig": {"Overrides": [{"Peer": "a"}]}}`, "Overrides.Peer"},
		{"1.14", "service-defaults", `{"UpstreamConfig": {"Defaults": {"PassiveHealthCheck": {"MaxFailures": 1}}}}`, ""},
		{"1.14", "ingress-gateway", `{"Defaults": {"PassiveHealthCheck": {"MaxFailures": 1}}}`, "Defaults.PassiveHealthCheck"},
		{"1.15", "service-resolver", `{"LoadBalancer": {"Policy": "random"}, "Failover": {"*": {"Policy": {"Mode": "sequential"}}}}`, "*.Policy"},
		{"1.16", "service-intentions", `{"JWT": {"Providers": [{}]}, "Meta": {"UseSNI": "x"}}`, ""},
		{"1.16", "http-route", `{"Rules": [{"Filters": {"JWT": {"Providers": [{}]}, "RetryFilter": null}}]}`, "Filters.JWT"},
	} {
		var content any
		if err := json.Unmarshal([]byte(tc.text), &content); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range Of(tc.version).MissingFields(tc.kind, content) {
			got += strings.TrimPrefix(f.Name, "the field ")
		}
		if got != tc.want {
			t.Errorf("%s on %s: got %q, want %q", tc.text, tc.version, got, tc.want)
		}
	}
}
