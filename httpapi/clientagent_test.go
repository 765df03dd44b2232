package httpapi

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A remoteSource is the view.Source of a client agent. It encodes and decodes every message, as RPC would.
type remoteSource struct {
	*view.Views
	fetches atomic.Int64
	streams atomic.Int64
}

func (s *remoteSource) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	s.fetches.Add(1)
	p, err := s.Views.Answer(ctx, q.Header, roundTrip(q))
	if err != nil {
		return nil, err
	}
	return roundTrip(p), nil
}

func (s *remoteSource) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	s.streams.Add(1)
	return s.Views.Stream(ctx, q.Header, roundTrip(q), func(p *view.Response) error { return deliver(roundTrip(p)) })
}

func roundTrip[T any](sent *T) *T {
	b, err := rpc.Append(nil, sent)
	received := new(T)
	if err == nil {
		err = rpc.Decode(b, received)
	}
	if err != nil {
		panic(err)
	}
	return received
}

// A client agent returns the same body and headers as a server.
func TestClientAgentMatchesServer(t *testing.T) {
	s := newCatalogServer(t, nodesOnly{acl.DenyAll()})
	s.az = acl.AllowAll()
	s.register("n1", "web", 80, "passing")
	s.register("n2", "db", 81, "critical")
	for name, az := range map[string]acl.Authorizer{"all": acl.AllowAll(), "nodes": nodesOnly{acl.DenyAll()}} {
		t.Run(name, func(t *testing.T) {
			s.views.Resolve = func(context.Context, string) (acl.Authorizer, error) { return az, nil }
			source := &remoteSource{Views: s.views}
			views := view.New(view.Config{Source: source, Datacenter: "dc1"})
			t.Cleanup(views.Stop)
			registerCatalogQueries(views, &catalog.Service{}, &coordinate.Service{})
			agent := &catalogServer{t: t, http: httptest.NewServer(New(Config{Caller: s, Views: views, Datacenter: "dc1", Node: "n1", Log: slog.New(slog.DiscardHandler)}))}
			t.Cleanup(agent.http.Close)
			for _, path := range []string{
				"/v1/catalog/nodes", "/v1/catalog/nodes?filter=Node==n1", "/v1/catalog/nodes?filter=(", "/v1/catalog/nodes?dc=dc2",
				"/v1/catalog/node/n1", "/v1/catalog/node/none", "/v1/catalog/node-services/n1", "/v1/catalog/node-services/none",
				"/v1/catalog/services", "/v1/catalog/services?stale", "/v1/catalog/service/web?consistent", "/v1/catalog/service/none",
				"/v1/catalog/service/web?index=1", "/v1/catalog/connect/web", "/v1/catalog/gateway-services/web",
				"/v1/health/service/web", "/v1/health/service/web?passing", "/v1/health/service/db?passing", "/v1/health/service/none",
				"/v1/health/node/n1", "/v1/health/checks/web", "/v1/health/state/any", "/v1/health/state/critical", "/v1/health/state/none",
				"/v1/health/service/web?cached", "/v1/catalog/services?cached", "/v1/coordinate/nodes", "/v1/coordinate/node/n1", "/v1/operator/usage",
			} {
				status, h, body := s.do("GET", path, "")
				status2, h2, body2 := agent.do("GET", path, "")
				for _, changing := range []string{"Date", "X-Cache", "Age"} {
					h.Del(changing)
					h2.Del(changing)
				}
				if status != status2 || body != body2 || !cmp.Equal(h, h2) {
					t.Errorf("%s: %d %s\nbut the client agent returned\n%d %s\n%s", path, status, body, status2, body2, cmp.Diff(h, h2))
				}
			}
			before := source.fetches.Load()
			for range 10 {
				agent.do("GET", "/v1/health/service/web?cached", "")
			}
			if n := source.fetches.Load() - before; n != 0 {
				t.Errorf("cached reads sent %d queries to the servers", n)
			}
			if _, h, _ := agent.do("GET", "/v1/health/service/web?cached", ""); h.Get("X-Cache") != "HIT" || h.Get("Age") != "0" {
				t.Errorf("headers of a cache hit: %v", h)
			}
		})
	}
}

// A client agent authorizes connections from any source with one cached set of intentions. A token that cannot read intentions
// needs one more query per source.
func TestConnectAuthorizeUsesCache(t *testing.T) {
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	entries := &configentry.Service{Log: log}
	deny := configentry.ChangeIntention{Verb: configentry.UpsertIntention, Destination: "db", Source: `{"Name": "bad", "Action": "deny"}`}
	if _, err := entries.ChangeIntention(t.Context(), acl.AllowAll(), &deny); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		az      acl.Authorizer
		queries int64
	}{"all": {acl.AllowAll(), 1}, "services": {servicesOnly{acl.DenyAll()}, 4}} {
		servers := view.New(view.Config{Log: log, Datacenter: "dc1", Resolve: func(context.Context, string) (acl.Authorizer, error) { return c.az, nil }})
		t.Cleanup(servers.Stop)
		source := &remoteSource{Views: servers}
		views := view.New(view.Config{Source: source, Datacenter: "dc1"})
		t.Cleanup(views.Stop)
		for _, v := range []*view.Views{servers, views} {
			view.Handle(v, configentry.RulesQuery, entries.Rules)
			view.Handle(v, configentry.CheckQuery, entries.Check)
		}
		agent := &catalogServer{t: t, http: httptest.NewServer(New(Config{Views: views, Datacenter: "dc1", Log: slog.New(slog.DiscardHandler)}))}
		t.Cleanup(agent.http.Close)
		for range 2 {
			for source, want := range map[string]string{"web": `{"Authorized":true`, "api": `{"Authorized":true`, "bad": `{"Authorized":false`} {
				_, _, got := agent.do("POST", "/v1/agent/connect/authorize", `{"Target": "db", "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/`+source+`"}`)
				if !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s calls: %s", name, source, got)
				}
			}
		}
		if n := source.streams.Load() + source.fetches.Load(); n != c.queries {
			t.Errorf("%s: %d queries reached the servers, want %d", name, n, c.queries)
		}
	}
}

func TestAuthorizeReportsDefaultPolicyBehindWildcard(t *testing.T) {
	for policy, wildcard := range map[string]string{"allow": "deny", "deny": "allow"} {
		log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
		if err != nil {
			t.Fatal(err)
		}
		entries := &configentry.Service{Log: log, DefaultDeny: policy == "deny"}
		change := configentry.ChangeIntention{Verb: configentry.UpsertIntention, Destination: "*", Source: `{"Name": "*", "Action": "` + wildcard + `"}`}
		if _, err := entries.ChangeIntention(t.Context(), acl.AllowAll(), &change); err != nil {
			t.Fatal(err)
		}
		views := view.New(view.Config{Log: log, Datacenter: "dc1", Resolve: func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }})
		t.Cleanup(views.Stop)
		view.Handle(views, configentry.RulesQuery, entries.Rules)
		agent := &catalogServer{t: t, http: httptest.NewServer(New(Config{Views: views, Datacenter: "dc1", Log: slog.New(slog.DiscardHandler)}))}
		t.Cleanup(agent.http.Close)
		_, header, body := agent.do("POST", "/v1/agent/connect/authorize?default-policy",
			`{"Target": "db", "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/web"}`)
		if got := header.Get("X-Lictor-Default-Intention-Policy"); got != policy || !strings.Contains(body, "Matched") {
			t.Errorf("got %q with %s, want %s", got, body, policy)
		}
	}
}

// servicesOnly allows all access to services and none to intentions.
type servicesOnly struct{ acl.Authorizer }

func (servicesOnly) Allow(r acl.Resource, _ string, _ acl.Access) bool { return r == acl.Service }
func (servicesOnly) ID() string                                        { return "services" }
