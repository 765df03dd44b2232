package schema

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
)

func TestImportSkipsFeatureGates(t *testing.T) {
	for kind, skipped := range map[consulsnap.Kind]bool{45: true, 45 + 128: true, 46: false, 46 + 128: false} {
		if _, warnings := importSaved(t, savedRow{kind, savedFields{"Policy": savedFields{"CreateIndex": 5}}}); (warnings == "") != skipped {
			t.Errorf("type %d: warnings %q", kind, warnings)
		}
	}
}

func savedJSON(t *testing.T, text string) (f savedFields) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestImportMarksChangesOfTraffic(t *testing.T) {
	const listener = `"Listeners": [{"Port": 1, "Protocol": %s}]`
	const upstream = `"UpstreamConfig": {"Defaults": {"PassiveHealthCheck": {"Consecutive5xx": %d}}}`
	const traffic, other, none = "traffic", "other", "none"
	for _, tc := range []struct{ kind, fields, want, named string }{
		{"api-gateway", `"TLS": {"Enabled": true}`, traffic, "TLS"},
		{"api-gateway", `"TLS": {"Enabled": false, "TLSMinVersion": "TLSv1_3"}`, traffic, "TLS"},
		{"api-gateway", `"ExtAuthz": {"Enabled": true}`, traffic, "ExtAuthz"},
		{"api-gateway", fmt.Sprintf(listener, `"http", "TLS": {"SDS": {"ClusterName": "sds"}}`), traffic, "Listeners[0].TLS.SDS"},
		{"api-gateway", fmt.Sprintf(listener, `"grpc"`), traffic, `"grpc"`},
		{"api-gateway", fmt.Sprintf(listener, `"http2"`), traffic, `"http2"`},
		{"ingress-gateway", fmt.Sprintf(listener, `"quic"`), traffic, `"quic"`},
		{"http-route", `"Rules": [{"Matches": [{"Headers": [{"Name": "h", "Invert": true}]}]}]`, traffic, "Headers[0].Invert"},
		{"http-route", `"Rules": [{"Filters": {"ExtAuthz": {"Enabled": true}}}]`, traffic, "Filters.ExtAuthz"},
		{"http-route", `"Rules": [{"Services": [{"Name": "web", "TLS": {"SDS": {"CertResource": "c"}}}]}]`, traffic, "Services[0].TLS"},
		{"tcp-route", `"Services": [{"Name": "web", "TLS": {"SDS": {"CertResource": "c"}}}]`, traffic, "Services[0].TLS"},
		{"mesh", `"TLS": {"Incoming": {"ECDHCurves": ["X25519"]}}`, traffic, "ECDHCurves"},
		{"service-intentions", `"Sources": [{"Name": "a", "Action": "allow", "Novel": 1}]`, traffic, "Sources[0].Novel"},
		{"http-route", `"Rules": [` + strings.Repeat(`{"Novel": 1}, `, 100) + `{"Matches": [{"Novel": 1}]}]`, traffic, "Rules[100].Matches[0].Novel"},

		{"api-gateway", `"Defaults": {"MaxConnections": 5}`, other, "Defaults"},
		{"tcp-route", `"Services": [{"Name": "web", "Limits": {"MaxConnections": 5}}]`, other, "Limits"},
		{"service-defaults", fmt.Sprintf(upstream, 5), other, "Consecutive5xx"},
		{"service-defaults", `"Novel": true`, other, "Novel"},
		{"bound-api-gateway", `"Listeners": [{"Name": "l", "TLS": {"MinVersion": "TLSv1_3"}}]`, other, "TLS"},

		{"api-gateway", `"TLS": {"Enabled": false, "SDS": null}, "Defaults": null, ` + fmt.Sprintf(listener, `"http", "TLS": {"SDS": {}}`), none, ""},
		{"ingress-gateway", fmt.Sprintf(listener, `"grpc"`), none, ""},
		{"http-route", `"Rules": [{"Matches": [{"Headers": [{"Name": "h", "Invert": false}]}]}]`, none, ""},
		{"service-defaults", fmt.Sprintf(upstream, 0), none, ""},
	} {
		tx, warnings := importSaved(t, savedRow{consulsnap.ConfigEntry, savedJSON(t, `{"Kind": "`+tc.kind+`", "Name": "x", `+tc.fields+`}`)})
		got := other
		if warnings == "" {
			got = none
		} else if strings.HasPrefix(warnings, consulsnap.ErrChangedTraffic.Error()) {
			got = traffic
		}
		if got != tc.want || !strings.Contains(warnings, tc.named) || configentry.Find(tx, tc.kind, "x") == nil {
			t.Errorf("%s with %.200s: got %q", tc.kind, tc.fields, warnings)
		}
	}
}

func TestImportMarksDroppedPortsOfProxies(t *testing.T) {
	for proxy, want := range map[string]string{
		`"Upstreams": [{"DestinationName": "db", "DestinationPort": "admin"}]`:                       "DestinationPort",
		`"LocalServicePorts": [{"Name": "admin", "Port": 81}]`:                                       "LocalServicePorts",
		`"LocalServicePorts": null, "Upstreams": [{"DestinationName": "db", "DestinationPort": ""}]`: "",
	} {
		_, warnings := importSaved(t, savedRow{consulsnap.Register, savedFields{"Node": "n"}},
			savedRow{consulsnap.Register, savedJSON(t, `{"Node": "n", "Service": {"ID": "p", "Service": "p", "Proxy": {`+proxy+`}}}`)})
		if strings.HasPrefix(warnings, consulsnap.ErrChangedTraffic.Error()) != (want != "") || !strings.Contains(warnings, want) {
			t.Errorf("%s: got %q", proxy, warnings)
		}
	}
}

func TestOtherWarningsHideNoChangeOfTraffic(t *testing.T) {
	var rows []savedRow
	for i := range 2 * maxWarnings {
		rows = append(rows, savedRow{consulsnap.ConfigEntry, savedFields{"Kind": "service-defaults", "Name": fmt.Sprint("s", i), "Novel": 1}})
	}
	gateway := savedRow{consulsnap.ConfigEntry, savedJSON(t, `{"Kind": "api-gateway", "Name": "edge", "TLS": {"Enabled": true}}`)}
	if _, warnings := importSaved(t, append(rows, gateway)...); !strings.Contains(warnings, "api-gateway/edge") {
		t.Error("no warning names the gateway")
	}
}
