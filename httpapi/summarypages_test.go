package httpapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view"
)

type noGateways struct{ summary.Gateways }

func (noGateways) Names(*state.Tx) ([]string, uint64)                       { return nil, 0 }
func (noGateways) GatewaysFor(*state.Tx, string, string) ([]string, uint64) { return nil, 0 }

func registerPagedQueries(views *view.Views) {
	s := summary.Service{Gateways: noGateways{}}
	view.Handle(views, summary.ServicesQuery, s.Services)
	view.Handle(views, summary.NodePageQuery, s.NodePage)
	view.Handle(views, summary.DetailsQuery, s.Details)
}

// newPagingAgent returns a client agent of a server, which may lack the paged queries.
func newPagingAgent(t *testing.T, s *catalogServer) *catalogServer {
	views := view.New(view.Config{Source: &remoteSource{Views: s.views}, Datacenter: "dc1"})
	t.Cleanup(views.Stop)
	registerCatalogQueries(views, &catalog.Service{}, &coordinate.Service{})
	registerPagedQueries(views)
	agent := &catalogServer{t: t, http: httptest.NewServer(New(Config{Caller: s, Views: views, Datacenter: "dc1", Log: slog.New(slog.DiscardHandler)}))}
	t.Cleanup(agent.http.Close)
	return agent
}

func TestAgentPagesListsOfOlderServers(t *testing.T) {
	older, current := newCatalogServer(t, acl.AllowAll()), newCatalogServer(t, acl.AllowAll())
	registerPagedQueries(current.views)
	for _, s := range []*catalogServer{older, current} {
		s.register("n10", "web", 80, "passing")
		s.register("n2", "web", 81, "warning")
		s.register("n2", "db", 82, "critical")
		if status, _, body := s.do("PUT", "/v1/catalog/register", `{"Node": "n10", "Address": "192.0.2.1", "Service": {"Service": "proxy", "Port": 1,
			"Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "web", "Upstreams": [{"DestinationName": "db", "LocalBindPort": 2}]}},
			"Check": {"CheckID": "proxy", "ServiceID": "proxy", "Status": "critical"}}`); status != http.StatusOK {
			t.Fatal(body)
		}
	}
	lists := strings.NewReplacer(`"Tags":[]`, `"Tags":null`, `"ServiceTags":[]`, `"ServiceTags":null`)
	for _, az := range []acl.Authorizer{acl.AllowAll(), nodesOnly{acl.DenyAll()}} {
		for _, s := range []*catalogServer{older, current} {
			s.views.Resolve = func(context.Context, string) (acl.Authorizer, error) { return az, nil }
		}
		fallback, paged := newPagingAgent(t, older), newPagingAgent(t, current)
		for _, path := range []string{"nodes/page?", "nodes/page?sort=-node&limit=1&offset=1", "nodes/page?search=N1", "service/web?", "service/none?list=tags",
			"service/web?list=instances", "service/web?list=instances&status=warning", "service/web?list=proxies", "service/web?list=upstreams"} {
			status, h, want := paged.do("GET", "/v1/internal/ui/"+path, "")
			if status != http.StatusOK || h.Get("X-Consul-Index") == "" {
				t.Fatalf("%s: %d %s %v", path, status, want, h)
			}
			const filtered = "X-Consul-Results-Filtered-By-ACLs"
			_, h2, got := fallback.do("GET", "/v1/internal/ui/"+path+"&index=1000", "")
			if lists.Replace(got) != lists.Replace(want) || h2.Get(filtered) != h.Get(filtered) || h2.Get("X-Consul-Index") != "" {
				t.Errorf("%s:\n got %s %v\nwant %s %v", path, got, h2, want, h)
			}
		}
	}
}

func TestServiceSearchFindsInstances(t *testing.T) {
	s := newCatalogServer(t, acl.AllowAll())
	registerPagedQueries(s.views)
	for _, body := range []string{
		`{"Node": "web-host", "Address": "192.0.2.1", "Service": {"Service": "web", "ID": "Task-7", "Port": 80}}`,
		`{"Node": "web-host", "Address": "192.0.2.1", "Service": {"Service": "logs", "ID": "a\"b\u0060(c", "Port": 81}}`,
		`{"Node": "other", "Address": "192.0.2.2", "Service": {"Service": "web", "Address": "2001:db8::1", "Port": 80}}`,
	} {
		if status, _, text := s.do("PUT", "/v1/catalog/register", body); status != http.StatusOK {
			t.Fatal(text)
		}
	}
	for search, want := range map[string]string{
		"web":                    "web 2",
		" task-7 ":               "web 2",
		"WEB-HOST":               "logs 1 web 2",
		"192.0.2.2":              "web 2",
		"192.0.2.1:81":           "logs 1",
		"[2001:db8::1]:80":       "web 2",
		"a\"b`(c":                "logs 1",
		"t.sk":                   "",
		"\xff":                   "",
		strings.Repeat("(", 512): "",
	} {
		status, _, body := s.do("GET", "/v1/internal/ui/services/page?sort=service&search="+url.QueryEscape(search), "")
		var page summary.ServicePage
		if err := json.Unmarshal([]byte(body), &page); err != nil {
			t.Fatalf("%q: %d %s", search, status, body)
		}
		var got []string
		for _, row := range page.Services {
			got = append(got, row.Name, strconv.Itoa(row.InstanceCount))
		}
		if strings.Join(got, " ") != want || page.Total != 2 {
			t.Errorf("%q: got %q of %d services, want %q of 2", search, got, page.Total, want)
		}
	}
}

func TestPagesRefuseBadParameters(t *testing.T) {
	s := newCatalogServer(t, acl.AllowAll())
	registerPagedQueries(s.views)
	for path, want := range map[string]string{
		"nodes/page?limit=501":                          `Invalid limit "501": use 1 to 500`,
		"nodes/page?limit=0":                            `Invalid limit "0": use 1 to 500`,
		"nodes/page?offset=-1":                          `Invalid offset "-1": use 0 or more`,
		"nodes/page?sort=age&index=1000":                `invalid sort "age": use address, health, node, service-checks`,
		"nodes/page?search=" + strings.Repeat("x", 513): "search is too long: use at most 512 bytes",
		"services/page?status=up&index=1000":            `invalid status "up": use critical, warning, maintenance, sidecar-drained, passing, empty`,
		"services/page?kind=x":                          `invalid kind "x": use service, in-mesh`,
		"service/":                                      "Missing service name",
		"service/web?list=x":                            `invalid list "x": use instances, proxies, tags or upstreams`,
		"service/web?list=tags&sort=node":               `invalid sort "node": this list has a fixed order`,
	} {
		if status, _, body := s.do("GET", "/v1/internal/ui/"+path, ""); status != http.StatusBadRequest || !strings.HasPrefix(body, want) {
			t.Errorf("%s: got %d %s, want 400 %s", path, status, body, want)
		}
	}
}
