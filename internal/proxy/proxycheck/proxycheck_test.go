package proxycheck

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// A fakeAgent responds to each request with the JSON that its function returns, or with status 500 for "".
type fakeAgent func(*http.Request) string

func (f fakeAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if body := f(r); body != "" {
		w.WriteString(body)
	} else {
		w.WriteHeader(http.StatusInternalServerError)
	}
	return w.Result(), nil
}

func checkEntry(t *testing.T, text string, agent fakeAgent) Report {
	t.Helper()
	var form configentry.Form
	if err := json.Unmarshal([]byte(text), &form); err != nil {
		t.Fatal(err)
	}
	e, err := configentry.Parse(form)
	if err != nil {
		t.Fatal(err)
	}
	cl, err := apiclient.New(apiclient.Config{Transport: agent})
	if err != nil {
		t.Fatal(err)
	}
	return Entry(t.Context(), FromAPI(cl), e)
}

const (
	jwtEntry    = `{"Kind":"service-intentions","Name":"web","JWT":{"Providers":[{"Name":"idp"}]}}`
	globalEntry = `{"Kind":"proxy-defaults","Name":"global","Config":{"envoy_local_cluster_json":"{}"}}`
	newAgent    = `{"Name":"new","Release":"0.13.0","Tags":{"dc":"dc1"}}`
	mixedAgents = `[` + newAgent + `,{"Name":"Old","Release":"0.3.0","Tags":{"dc":"dc1"}},{"Name":"consul","Tags":{"dc":"dc1"}}]`
)

func row(service, node, datacenter, mark string) string {
	return fmt.Sprintf(`{"Node":%q,"Datacenter":%q,"ServiceKind":"connect-proxy","ServiceMeta":{"lictor-builtin-proxy":%q},
		"ServiceProxy":{"DestinationServiceName":%q}}`, node, datacenter, mark, service)
}

func TestWarningIsConditionalWhereAgentsDoNotMarkSidecars(t *testing.T) {
	const certain, conditional = "built-in proxy of web: ", "if the sidecar of web is the built-in proxy: "
	for name, c := range map[string]struct{ rows, members, want string }{
		"no sidecar":             {"", "", ""},
		"Envoy":                  {row("web", "new", "dc1", ""), mixedAgents, ""},
		"node without an agent":  {row("web", "dataplane", "dc1", ""), mixedAgents, ""},
		"older agent":            {row("web", "old", "dc1", ""), mixedAgents, conditional},
		"Consul agent":           {row("web", "consul", "dc1", ""), mixedAgents, conditional},
		"cluster registration":   {row("web", "_cluster", "dc1", ""), mixedAgents, conditional},
		"other datacenter":       {row("web", "new", "dc2", ""), mixedAgents, conditional},
		"through an older agent": {row("web", "new", "dc1", ""), `[{"Name":"other","Tags":{"dc":"dc1"}}]`, conditional},
		"members fail":           {row("web", "new", "dc1", ""), "", conditional},
		"one instance is marked": {row("web", "old", "dc1", "") + "," + row("web", "new", "dc1", "sidecar"), mixedAgents, certain},
	} {
		report := checkEntry(t, jwtEntry, func(r *http.Request) string {
			return map[string]string{"/v1/catalog/connect/web": "[" + c.rows + "]", "/v1/agent/members": c.members}[r.URL.Path]
		})
		if got := report.Findings; len(got) != min(len(c.want), 1) || (c.want != "" && !strings.HasPrefix(got[0].String(), c.want)) {
			t.Errorf("%s: findings %q, want %q", name, got, c.want)
		}
	}
}

func TestOrdinaryEntriesCauseNoRequest(t *testing.T) {
	for _, entry := range []string{
		`{"Kind":"service-intentions","Name":"*","Sources":[{"Name":"*","Action":"deny"},{"Name":"a","Action":"allow"}]}`,
		`{"Kind":"service-defaults","Name":"web","Protocol":"http","UpstreamConfig":{"Overrides":[{"Name":"db","Peer":"p","ConnectTimeoutMs":5}]}}`,
		`{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"},"EnvoyExtensions":[{"Name":"builtin/otel-access-logging"}]}`,
		`{"Kind":"service-resolver","Name":"web"}`,
	} {
		report := checkEntry(t, entry, func(r *http.Request) string {
			t.Errorf("%s caused a request for %s", entry, r.URL)
			return ""
		})
		if len(report.Findings) > 0 || report.Truncated {
			t.Errorf("%s: %+v", entry, report)
		}
	}
}

func TestGlobalEntryBoundsRequestsAndFindings(t *testing.T) {
	services := map[string][]string{}
	for n := range 1000 {
		services[fmt.Sprint(n)] = nil
	}
	all, _ := json.Marshal(services)
	requests := 0
	report := checkEntry(t, globalEntry, func(r *http.Request) string {
		requests++
		switch name, _ := strings.CutPrefix(r.URL.Path, "/v1/catalog/service/"); {
		case name == "/v1/agent/members":
			return mixedAgents
		case strings.Contains(r.URL.RawQuery, "lictor-builtin-proxy"):
			return `{"999":[]}`
		case name == "/v1/catalog/services":
			return string(all)
		case name == "999":
			return "[" + row(name, "new", "dc1", "sidecar") + "]"
		default:
			return "[" + row(name, "old", "dc1", "") + "]"
		}
	})
	if requests > maxServices+3 || len(report.Findings) != maxFindings || !report.Truncated || report.Findings[0].Service != "999" {
		t.Errorf("%d requests, report %+v", requests, report)
	}
}

func TestUnresponsiveAgentYieldsAConditionalWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		report := checkEntry(t, globalEntry, func(r *http.Request) string {
			<-r.Context().Done()
			return ""
		})
		if time.Since(start) > timeout || len(report.Findings) != 1 || !strings.HasPrefix(report.Findings[0].String(), "if this entry applies") {
			t.Errorf("after %v: %+v", time.Since(start), report)
		}
	})
}
