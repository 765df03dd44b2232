package topology

import (
	"encoding/json"
	"fmt"
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newMesh registers api, db and web with sidecar proxies, and writes config entries. Only web has an upstream: "alias".
func newMesh(t *testing.T, entries ...string) *state.Tx {
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	must(t, err)
	services, config := &catalog.Service{Log: log, Datacenter: "dc1"}, &configentry.Service{Log: log}
	for name, upstreams := range map[string][]catalog.Upstream{"api": nil, "db": nil, "web": {{DestinationName: "alias", LocalBindPort: 7001}}} {
		proxy := catalog.Proxy{DestinationServiceName: name, Upstreams: upstreams}
		for _, i := range []*catalog.Instance{{Service: name}, {Service: name + "-proxy", Kind: catalog.ConnectProxy, Port: 9000, Proxy: proxy}} {
			_, err := services.Register(t.Context(), acl.AllowAll(), &catalog.Register{Node: "n1", Address: "192.0.2.1", Service: i})
			must(t, err)
		}
	}
	for _, text := range entries {
		var form configentry.Form
		must(t, json.Unmarshal([]byte(text), &form))
		entry, err := configentry.Parse(form)
		must(t, err)
		_, err = config.Put(t.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
		must(t, err)
	}
	return log.DB().Read()
}

// hideDB allows everything except the service db.
type hideDB struct{ acl.Authorizer }

func (hideDB) Allow(_ acl.Resource, name string, _ acl.Access) bool { return name != "db" }

const (
	transparent = `{"Kind": "proxy-defaults", "Name": "global", "Mode": "transparent", "Config": {"protocol": "http"}}`
	redirect    = `{"Kind": "service-resolver", "Name": "alias", "Redirect": {"Service": "db"}}`
	external    = `{"Kind": "service-defaults", "Name": "saas", "Destination": {"Addresses": ["example.test"], "Port": 443}}`
	webToAll    = `{"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "web", "Action": "allow"}]}`
	onlyAPIToDB = `{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "*", "Action": "deny"},
		{"Name": "api", "Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/"}}]}]}`
)

func TestEdges(t *testing.T) {
	for name, tt := range map[string]struct {
		service string
		entries []string
		want    string
	}{
		"direct proxies ignore intentions": {"api", []string{webToAll}, ""},
		"upstream without instances":       {"web", []string{redirect}, "to alias routing-config;"},
		"downstream through a redirect":    {"db", []string{redirect}, "from web proxy-registration;"},
		"mode from proxy-defaults":         {"api", []string{transparent, webToAll, onlyAPIToDB}, "to db specific-intention;from web wildcard-intention;"},
		"named destination has precedence": {"db", []string{transparent, webToAll, onlyAPIToDB}, "from api specific-intention;"},
	} {
		dump, _, err := Service{Datacenter: "dc1"}.Dump(newMesh(t, tt.entries...), acl.AllowAll(), &Request{Service: tt.service})
		must(t, err)
		got := ""
		for _, e := range dump.Upstreams {
			got += fmt.Sprintf("to %s %s;", e.Service, e.Source)
		}
		for _, e := range dump.Downstreams {
			got += fmt.Sprintf("from %s %s;", e.Service, e.Source)
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestDumpOmitsHiddenServiceNames(t *testing.T) {
	dump, _, err := Service{}.Dump(newMesh(t, transparent, onlyAPIToDB), hideDB{}, &Request{Service: "api"})
	if err != nil || len(dump.Upstreams) != 0 || !dump.Filtered {
		t.Errorf("got %+v, %v", dump, err)
	}
}

func TestIntentionUpstreams(t *testing.T) {
	tx := newMesh(t, transparent, external, webToAll, onlyAPIToDB)
	for _, tt := range []struct {
		request UpstreamsRequest
		az      acl.Authorizer
		want    string
	}{
		{UpstreamsRequest{Service: "web"}, acl.AllowAll(), "[api] false"},
		{UpstreamsRequest{Service: "api"}, acl.AllowAll(), "[db] false"},
		{UpstreamsRequest{Service: "api"}, hideDB{}, "[] true"},
		{UpstreamsRequest{Service: "web", Destinations: true}, acl.AllowAll(), "[saas] false"},
		{UpstreamsRequest{Service: "api", Destinations: true}, acl.AllowAll(), "[] false"},
	} {
		list, _, err := Service{}.Upstreams(tx, tt.az, &tt.request)
		if got := fmt.Sprint(list.Rows, list.Filtered); err != nil || got != tt.want {
			t.Errorf("%+v: got %s, %v, want %s", tt.request, got, err, tt.want)
		}
	}
}

func TestUpstreamsIncludeNamesThatOnlyHaveRoutingEntries(t *testing.T) {
	routing := []string{transparent, redirect, external,
		`{"Kind": "service-router", "Name": "Front", "Routes": [{"Destination": {"Service": "api"}}]}`,
		`{"Kind": "service-resolver", "Name": "Front"}`,
		`{"Kind": "service-splitter", "Name": "canary", "Splits": [{"Weight": 100, "Service": "api"}]}`,
		`{"Kind": "service-defaults", "Name": "settings", "Protocol": "http"}`,
		`{"Kind": "service-resolver", "Name": "API"}`, `{"Kind": "service-resolver", "Name": "saas"}`,
		`{"Kind": "service-resolver", "Name": "consul"}`, `{"Kind": "service-resolver", "Name": "*"}`}
	intentions := func(action string, destinations ...string) (entries []string) {
		for _, name := range destinations {
			entries = append(entries, fmt.Sprintf(`{"Kind": "service-intentions", "Name": %q, "Sources": [{"Name": "web", "Action": %q}]}`, name, action))
		}
		return entries
	}
	for name, tt := range map[string]struct {
		intentions []string
		az         acl.Authorizer
		want       string
	}{
		"default deny": {nil, acl.AllowAll(), "[] false"},
		"all":          {[]string{webToAll}, acl.AllowAll(), "[api db alias canary Front] false"},
		"one denied":   {append(intentions("deny", "front"), webToAll), acl.AllowAll(), "[api db alias canary] false"},
		"by name":      {intentions("allow", "api", "canary", "front", "saas", "settings", "consul"), acl.AllowAll(), "[api canary Front] false"},
		"unreadable":   {intentions("allow", "alias", "canary"), hideAlias{}, "[canary] true"},
	} {
		list, _, err := Service{}.Upstreams(newMesh(t, append(tt.intentions, routing...)...), tt.az, &UpstreamsRequest{Service: "web", Routed: true})
		if got := fmt.Sprint(list.Rows, list.Filtered); err != nil || got != tt.want {
			t.Errorf("%s: got %s, %v, want %s", name, got, err, tt.want)
		}
	}
	list, _, err := Service{}.Upstreams(newMesh(t, append(routing, webToAll)...), acl.AllowAll(), &UpstreamsRequest{Service: "web"})
	if got := fmt.Sprint(list.Rows); err != nil || got != "[api db]" {
		t.Errorf("an agent of 0.9.0 got %s, %v, want only the registered services", got, err)
	}
}

// hideAlias allows everything except the service alias.
type hideAlias struct{ acl.Authorizer }

func (hideAlias) Allow(_ acl.Resource, name string, _ acl.Access) bool { return name != "alias" }

func TestGatewayIntentionsListsEachPairOnce(t *testing.T) {
	tx := newMesh(t, webToAll, `{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "api"}, {"Name": "db"}]}`,
		`{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "a", "Action": "allow"}, {"Name": "b", "Action": "deny"},
			{"Name": "b", "Peer": "far", "Action": "allow"}]}`)
	document, _, err := Service{}.GatewayIntentions(tx, acl.AllowAll(), &summary.GatewayRequest{Gateway: "out"})
	must(t, err)
	var intentions []configentry.Intention
	must(t, json.Unmarshal([]byte(document.Text), &intentions))
	got := ""
	for _, i := range intentions {
		got += fmt.Sprintf("%s %s/%s to %s;", i.Action, i.SourcePeer, i.SourceName, i.DestinationName)
	}
	if want := "allow /web to *;allow /a to db;deny /b to db;allow far/b to db;"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMeshServices(t *testing.T) {
	tx := newMesh(t, external, `{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "api"}, {"Name": "saas"}]}`,
		`{"Kind": "ingress-gateway", "Name": "in", "Listeners": [{"Port": 80, "Services": [{"Name": "absent"}]}]}`)
	for want, az := range map[string]acl.Authorizer{"[api db saas web] false": acl.AllowAll(), "[api saas web] true": hideDB{}} {
		list, _, err := Service{}.MeshServices(tx, az, nil)
		if got := fmt.Sprint(list.Rows, list.Filtered); err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}
