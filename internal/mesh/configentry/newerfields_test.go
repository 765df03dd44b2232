package configentry

import (
	"strings"
	"testing"
)

// Request bodies of Consul's Go client v1.35.0.
const (
	newerGateway = `{"Kind":"api-gateway","Name":"gw","TLS":{"Enabled":false},"Listeners":[{"Name":"l","Hostname":"","Port":8080,"Protocol":"http","TLS":{"Certificates":null}}],"Status":{"Conditions":null},"CreateIndex":0,"ModifyIndex":0}`
	newerRoute   = `{"Kind":"http-route","Name":"r","Parents":[{"Kind":"","Name":"gw","SectionName":""}],"Rules":[{"Filters":{"Headers":null,"URLRewrite":null,"RetryFilter":null,"TimeoutFilter":null,"JWT":null,"ExtProc":null,"ExtAuthz":null},"ResponseFilters":{"Headers":null},"Matches":null,"Services":[{"Name":"web","Weight":0,"Filters":{"Headers":null,"URLRewrite":null,"RetryFilter":null,"TimeoutFilter":null,"JWT":null,"ExtProc":null,"ExtAuthz":null},"ResponseFilters":{"Headers":null}}]}],"Hostnames":null,"CreateIndex":0,"ModifyIndex":0,"Status":{"Conditions":null}}`
)

func TestNewerFieldsAreAcceptedOnlyWhenUnset(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, newerGateway, newerRoute, strings.ReplaceAll(newerRoute, `"ExtProc":null`, `"ext_proc":[]`))
	for _, c := range []struct{ entry, unset, set string }{
		{newerGateway, `"TLS":{"Enabled":false}`, `"TLS":{"Enabled":true}`},
		{newerGateway, `"TLS":{"Enabled":false}`, `"TLS":{"Enabled":false,"TLSMinVersion":"TLSv1_3"}`},
		{newerRoute, `"ExtProc":null`, `"ExtProc":[{}]`},
		{newerRoute, `"ExtAuthz":null`, `"ExtAuthz":{"Enabled":true}`},
		{newerRoute, `"ExtAuthz":null`, `"ExtAuthz":{"Enabled":false}`},
	} {
		if got := s.write(t, strings.Replace(c.entry, c.unset, c.set, 1)); !strings.Contains(got, "not supported") {
			t.Errorf("%s: %q", c.set, got)
		}
	}
}

func TestNewerPassiveHealthFieldsAreAcceptedOnlyAsZero(t *testing.T) {
	s := newService(t)
	for _, entry := range []string{
		`{"Kind":"service-defaults","Name":"web","UpstreamConfig":{"Defaults":{"PassiveHealthCheck":{"MaxFailures":3,FIELD}}}}`,
		`{"Kind":"ingress-gateway","Name":"in","Defaults":{"PassiveHealthCheck":{FIELD}}}`,
	} {
		for _, name := range []string{"Consecutive5xx", "consecutive_5xx", "ConsecutiveGatewayFailure", "EnforcingConsecutiveGatewayFailure"} {
			for value, accepted := range map[string]bool{"0": true, "null": true, "5": false} {
				got := s.write(t, strings.Replace(entry, "FIELD", `"`+name+`":`+value, 1))
				if (accepted && got != "") || (!accepted && !strings.Contains(got, name)) {
					t.Errorf("%s = %s: %q", name, value, got)
				}
			}
		}
	}
}

func TestGatewayFeaturesOfConsul2AreRefused(t *testing.T) {
	s := newService(t)
	const gateway = `{"Kind":"api-gateway","Name":"gw","Listeners":[{"Name":"l","Port":1,"Protocol":`
	for named, entry := range map[string]string{
		"Defaults":   gateway + `"http"}],"Defaults":{"MaxConnections":1}}`,
		"SDS":        gateway + `"http","TLS":{"SDS":{"ClusterName":"sds"}}}]}`,
		"grpc":       gateway + `"grpc"}]}`,
		"http2":      gateway + `"http2"}]}`,
		"Invert":     `{"Kind":"http-route","Name":"r","Rules":[{"Matches":[{"Headers":[{"Name":"h","Invert":true}]}]}]}`,
		"Limits":     `{"Kind":"http-route","Name":"r","Rules":[{"Services":[{"Name":"web","Limits":{"MaxConnections":1}}]}]}`,
		"TLS":        `{"Kind":"tcp-route","Name":"r","Services":[{"Name":"web","TLS":{"SDS":{"CertResource":"c"}}}]}`,
		"ECDHCurves": `{"Kind":"mesh","TLS":{"Incoming":{"ECDHCurves":["X25519"]}}}`,
	} {
		if got := s.write(t, entry); !strings.Contains(got, named) {
			t.Errorf("%s: %q", entry, got)
		}
	}
}
