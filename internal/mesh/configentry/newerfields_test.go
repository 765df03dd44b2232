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
