package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// An agent without ACLs looks up its default token for each sync, so a registration must not hold a copy that outlasts a rotation.
func TestDefaultTokenIsSavedOnlyWithACLs(t *testing.T) {
	for path, body := range map[string]string{
		"/v1/agent/service/register?":        `{"Name": "web"}`,
		"/v1/agent/check/register?":          `{"Name": "disk", "TTL": "1m"}`,
		"/v1/agent/maintenance?enable=true&": "",
	} {
		for _, c := range []struct {
			acls  bool
			query string
			saved bool
		}{{false, "", false}, {false, "token=fallback", true}, {true, "", true}} {
			r := newFakeRegistry()
			s := newAgentServer(r)
			s.ACLs, s.DefaultToken = c.acls, func() string { return "fallback" }
			s.SetNodeMaintenance = func(_ context.Context, _ bool, _, token string) error {
				r.calls = append(r.calls, "maintenance "+token)
				return nil
			}
			w := doRequest(s, "PUT", path+c.query, body)
			if w.Code != http.StatusOK || len(r.calls) != 1 || strings.Contains(r.calls[0], "fallback") != c.saved {
				t.Errorf("%s with %+v: status %d, calls %q", path, c, w.Code, r.calls)
			}
		}
	}
}

func TestDefaultTokenDoesNotAllowCrossSiteWrites(t *testing.T) {
	for name, audit := range map[string]Auditor{"without an audit log": nil, "with an audit log": func(*Operation) func(Outcome) { return nil }} {
		s := newAgentServer(newFakeRegistry())
		s.DefaultToken, s.ResponseHeaders = func() string { return "fallback" }, map[string]string{"Access-Control-Allow-Origin": "*"}
		s.Reload(Rules{Audit: audit})
		for token, want := range map[string]int{"": http.StatusForbidden, "own": http.StatusOK} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("PUT", "http://localhost/v1/agent/service/register", strings.NewReader(`{"Name": "web"}`))
			r.Header = http.Header{"Origin": {"http://other.example"}, "Sec-Fetch-Site": {"cross-site"}, "X-Consul-Token": {token}}
			if s.ServeHTTP(w, r); w.Code != want {
				t.Errorf("%s, token %q: status %d, want %d", name, token, w.Code, want)
			}
		}
	}
}
