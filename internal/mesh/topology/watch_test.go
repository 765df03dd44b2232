package topology

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
)

// A world is a catalog and config entries that a test changes while it watches queries.
type world struct {
	*testing.T
	log     *state.Local
	catalog *catalog.Service
	config  *configentry.Service
}

func newWorld(t *testing.T) *world {
	log, err := state.NewLocal(1, append(append(configentry.Tables(), catalog.Tables()...), ca.Tables()...)...)
	must(t, err)
	must(t, testca.Ensure(t.Context(), log, "11111111-2222-3333-4444-555555555555", time.Now()))
	services := &catalog.Service{Log: log, Datacenter: "dc1", Gateways: configentry.Gateways{}, Central: serviceconfig.Central{}}
	return &world{t, log, services, &configentry.Service{Log: log}}
}

func (w *world) register(node string, i *catalog.Instance, status string) {
	check := &catalog.Check{CheckID: i.ID, Name: "check", ServiceID: i.ID, Status: status}
	_, err := w.catalog.Register(w.Context(), acl.AllowAll(), &catalog.Register{Node: node, Address: "192.0.2.1", Service: i, Check: check})
	must(w.T, err)
}

func sidecar(id, service, mode string, upstreams ...string) *catalog.Instance {
	proxy := catalog.Proxy{DestinationServiceName: service, Mode: mode}
	for n, name := range upstreams {
		proxy.Upstreams = append(proxy.Upstreams, catalog.Upstream{DestinationName: name, LocalBindPort: 7000 + n})
	}
	return &catalog.Instance{ID: id, Service: service + "-proxy", Kind: catalog.ConnectProxy, Port: 9000, Proxy: proxy}
}

// put writes a config entry. fields are the members of its JSON object besides the kind and name.
func (w *world) put(kind, name, fields string, args ...any) error {
	var form configentry.Form
	must(w.T, json.Unmarshal(fmt.Appendf(nil, `{"Kind": %q, "Name": %q, %s}`, kind, name, fmt.Sprintf(fields, args...)), &form))
	entry, err := configentry.Parse(form)
	if err == nil {
		_, err = w.config.Put(w.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
	}
	return err
}

// A watcher holds a query's result as a blocking query does.
type watcher struct {
	name   string
	eval   func(*state.Tx) (string, uint64)
	result string
	index  uint64
	watch  *state.WatchSet
}

func watch[A, R any](name string, eval func(*state.Tx, acl.Authorizer, *A) (R, uint64, error), az acl.Authorizer, args A) *watcher {
	return &watcher{name: fmt.Sprintf("%s %+v as %T", name, args, az), eval: func(tx *state.Tx) (string, uint64) {
		result, index, err := eval(tx, az, new(args))
		if err != nil {
			return err.Error(), 0
		}
		text, _ := json.Marshal(result)
		hidden, ok := any(result).(interface{ FilteredByACLs() bool })
		return fmt.Sprint(string(text), ok && hidden.FilteredByACLs()), index
	}}
}

// verify fails if a result has changed although its watch has not fired or its index has not risen. It renews the fired watches.
func (w *world) verify(watchers []*watcher, step string) {
	w.Helper()
	for _, q := range watchers {
		fired, tx := q.watch == nil || q.watch.Fired(), w.log.DB().Read()
		if !fired {
			tx = tx.Unwatched()
		}
		result, index := q.eval(tx)
		if q.watch != nil && result != q.result && (!fired || (index != 0 && index <= q.index)) {
			w.Fatalf("%s: %s: fired %v, index %d to %d, result\n%s\nto\n%s", step, q.name, fired, q.index, index, q.result, result)
		}
		if fired {
			q.result, q.index, q.watch = result, max(index, q.index), tx.Watch()
		}
	}
}

// hideNode allows everything except the node n2.
type hideNode struct{ acl.Authorizer }

func (hideNode) Allow(r acl.Resource, name string, access acl.Access) bool {
	return r != acl.Node || (name != "n2" && access != acl.ReadAll)
}

const intentionID = "0a0a0a0a-1111-2222-3333-444444444444"

// queriesOf returns the queries about one service and the gateway "gw".
func (w *world) queriesOf(service string, az acl.Authorizer, defaultAllow bool) []*watcher {
	topology, gateway := Service{Datacenter: "dc1", DefaultAllow: defaultAllow}, summary.GatewayRequest{Gateway: "gw"}
	ui := summary.Service{Gateways: configentry.Gateways{}}
	return []*watcher{
		watch("upstreams", topology.Upstreams, az, UpstreamsRequest{Service: service}),
		watch("upstreams", topology.Upstreams, az, UpstreamsRequest{Service: service, Routed: true}),
		watch("upstreams", topology.Upstreams, az, UpstreamsRequest{Service: service, Destinations: true}),
		watch("topology", topology.Dump, az, Request{Service: service}),
		watch("topology", topology.Dump, az, Request{Service: "gw", Kind: catalog.IngressGateway}),
		watch("gateway intentions", topology.GatewayIntentions, az, gateway),
		watch("gateway dump", ui.GatewayDump, az, gateway),
		watch("gateway services", w.catalog.GatewayServices, az, catalog.GatewayServices{Gateway: "gw"}),
		watch("mesh gateways", ui.MeshGateways, az, struct{}{}),
		watch("chain", discoverychain.Service{Datacenter: "dc1"}.Get, az, discoverychain.Request{Service: service}),
		watch("config", serviceconfig.Get, az, serviceconfig.Request{Service: service, Upstreams: catalog.ListOf("db", "")}),
		watch("entry", w.config.Get, az, configentry.Get{Kind: configentry.ServiceDefaults, Name: service}),
		watch("exported", w.config.Exported, az, configentry.Exported{}),
		watch("match", w.config.Match, az, configentry.Match{Names: catalog.ListOf(service)}),
		watch("match", w.config.Match, az, configentry.Match{Names: catalog.ListOf(service), Source: true}),
		watch("check", w.config.Check, az, configentry.CheckCall{Source: "db", Destination: service}),
		watch("rules", w.config.Rules, az, configentry.RulesFor{Destination: service}),
		watch("intention", w.config.OneIntention, az, configentry.OneIntention{Source: "db", Destination: service}),
		watch("intention", w.config.OneIntention, az, configentry.OneIntention{ID: intentionID}),
		watch("virtual address", w.catalog.VirtualAddress, az, catalog.VirtualAddress{Service: service}),
		watch("health", w.catalog.ServiceHealth().Evaluate, az, catalog.ServiceHealth{Service: service, Connect: true, MergeCentralConfig: true}),
		watch("health", w.catalog.ServiceHealth().Evaluate, az, catalog.ServiceHealth{Service: service, Ingress: true}),
	}
}

// randomWrite changes the catalog or a config entry. The services reject many of the entries as inconsistent.
func (w *world) randomWrite(r *rand.Rand) string {
	pick := func(options ...string) string { return options[r.IntN(len(options))] }
	name := func() string { return pick("web", "Web", "api", "db") }
	nameOrAll := func() string { return pick(name(), name(), "*") }
	node, id, status, action := pick("n1", "n2"), pick("a", "b", "c", "d"), pick("passing", "critical"), pick("allow", "deny")
	step := pick("service", "service", "sidecar", "sidecar", "gateway", "deregister", "delete", "delete", "legacy", configentry.ServiceIntentions,
		configentry.ServiceIntentions, configentry.ServiceDefaults, configentry.ProxyDefaults, configentry.ServiceResolver, configentry.ServiceRouter,
		configentry.ServiceSplitter, configentry.IngressGateway, configentry.TerminatingGateway, configentry.ExportedServices)
	switch step {
	case "service":
		w.register(node, &catalog.Instance{ID: id, Service: name(), Port: 80, Connect: catalog.Connect{Native: r.IntN(4) == 0}}, status)
	case "sidecar":
		w.register(node, sidecar(id, name(), pick("", "transparent", "transparent"), []string{name()}[:r.IntN(2)]...), status)
	case "gateway":
		kind := pick(catalog.IngressGateway, catalog.TerminatingGateway, catalog.MeshGatewayKind)
		w.register(node, &catalog.Instance{ID: id, Service: pick("gw", "gw", "db"), Kind: kind, Port: 8443}, status)
	case "deregister":
		_, err := w.catalog.Deregister(w.Context(), acl.AllowAll(), &catalog.Deregister{Node: node, ServiceID: pick(id, id, id, "")})
		must(w.T, err)
	case "delete":
		var stored []*configentry.Entry
		for e := range configentry.Entries.All(w.log.DB().Read().Unwatched()) {
			if !strings.Contains(e.Name, "pad") {
				stored = append(stored, e)
			}
		}
		if len(stored) > 0 {
			e := stored[r.IntN(len(stored))]
			w.config.Delete(w.Context(), acl.AllowAll(), &configentry.Delete{Kind: e.Kind, Name: e.Name})
		}
	case "legacy":
		intention := &configentry.Intention{ID: intentionID, SourceName: nameOrAll(), DestinationName: name(), Action: action}
		change, err := configentry.Legacy(intention, pick(configentry.CreateIntention, configentry.UpdateIntention))
		must(w.T, err)
		w.config.ChangeIntention(w.Context(), acl.AllowAll(), change)
	case configentry.ServiceIntentions:
		w.put(step, nameOrAll(), `"Sources": [{"Name": %q, "Action": %q}, {"Name": %q, %s}]`, nameOrAll(), action, nameOrAll(),
			pick(`"Action": "allow"`, `"Action": "deny"`, `"Action": "allow", "Peer": "far"`, `"Permissions": [{"Action": "deny", "HTTP": {"PathPrefix": "/"}}]`))
	case configentry.ServiceDefaults:
		w.put(step, name(), "%s", pick(`"Protocol": "http"`, `"Protocol": "tcp"`,
			`"Mode": "transparent"`, `"Destination": {"Addresses": ["example.test"], "Port": 443}`))
	case configentry.ProxyDefaults:
		w.put(step, "global", `"Mode": %q, "Config": {"protocol": %q}`, pick("direct", "transparent"), pick("http", "http", "tcp"))
	case configentry.ServiceResolver:
		w.put(step, nameOrAll(), pick(`"Redirect": {"Service": %q}`, `"ConnectTimeout": "3s", "Failover": {"*": {"Service": %q}}`), name())
	case configentry.ServiceRouter:
		w.put(step, name(), `"Routes": [{"Match": {"HTTP": {"PathPrefix": "/a"}}, "Destination": {"Service": %q}}]`, name())
	case configentry.ServiceSplitter:
		w.put(step, name(), `"Splits": [{"Weight": 100, "Service": %q}]`, name())
	case configentry.IngressGateway:
		w.put(step, "gw", `"Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": %q}]}]`, nameOrAll())
	case configentry.TerminatingGateway:
		w.put(step, "gw", `"Services": [{"Name": %q}]`, nameOrAll())
	case configentry.ExportedServices:
		w.put(step, "default", `"Services": [{"Name": %q, "Consumers": [{"Peer": "far"}]}]`, nameOrAll())
	}
	return step
}

func TestWatchesFireWhenResultsChange(t *testing.T) {
	for seed := range uint64(2) {
		w, r := newWorld(t), rand.New(rand.NewPCG(seed, 61))
		watchers := append(w.queriesOf("web", acl.AllowAll(), seed%2 == 0), w.queriesOf("api", hideNode{}, seed%2 == 0)...)
		watchers = append(watchers, watch("mesh services", Service{}.MeshServices, hideNode{}, struct{}{}),
			watch("entries", w.config.List().Evaluate, acl.AllowAll(), configentry.List{Kind: configentry.ServiceResolver}))
		w.verify(watchers, "start")
		for n := range 150 {
			w.verify(watchers, fmt.Sprintf("seed %d, step %d, %s", seed, n, w.randomWrite(r)))
		}
	}
}

func TestUpstreamsFollowRoutingEntries(t *testing.T) {
	for kind, fields := range map[string]string{
		configentry.ServiceResolver: `"Failover": {"*": {"Service": "db"}}`,
		configentry.ServiceRouter:   `"Routes": [{"Destination": {"Service": "db"}}]`,
		configentry.ServiceSplitter: `"Splits": [{"Weight": 100, "Service": "db"}]`,
	} {
		w := newWorld(t)
		must(t, w.put(configentry.ProxyDefaults, "global", `"Config": {"protocol": "http"}`))
		must(t, w.put(configentry.ServiceIntentions, "api", `"Sources": [{"Name": "web", "Action": "allow"}]`))
		watchers := []*watcher{
			watch("upstreams by name", Service{}.Upstreams, acl.AllowAll(), UpstreamsRequest{Service: "web", Routed: true}),
			watch("all upstreams", Service{DefaultAllow: true}.Upstreams, acl.AllowAll(), UpstreamsRequest{Service: "web", Routed: true}),
		}
		expect := func(step string, listed bool, err error) {
			t.Helper()
			must(t, err)
			w.verify(watchers, kind+", "+step)
			for _, q := range watchers {
				if _, index := q.eval(w.log.DB().Read()); strings.Contains(q.result, "api") != listed || index < q.index {
					t.Fatalf("%s, %s: %s: got %s at index %d, after %d", kind, step, q.name, q.result, index, q.index)
				}
			}
		}
		remove := func(kind string) error {
			_, err := w.config.Delete(t.Context(), acl.AllowAll(), &configentry.Delete{Kind: kind, Name: "api"})
			return err
		}
		expect("start", false, nil)
		expect("written", true, w.put(kind, "api", "%s", fields))
		w.register("n1", sidecar("proxy", "api", ""), "passing")
		expect("registered", true, nil)
		_, err := w.catalog.Deregister(t.Context(), acl.AllowAll(), &catalog.Deregister{Node: "n1"})
		expect("deregistered", true, err)
		expect("external", false, w.put(configentry.ServiceDefaults, "api", `"Destination": {"Addresses": ["example.test"], "Port": 443}`))
		expect("no longer external", true, remove(configentry.ServiceDefaults))
		expect("deleted", false, remove(kind))
	}
}

// The padding sorts before the other names, so queries reach those after they have stopped watching names one by one.
func TestWatchesFireInLargeResults(t *testing.T) {
	w, r := newWorld(t), rand.New(rand.NewPCG(0, 61))
	for n := range catalog.MaxWatchedNames + 1 {
		name := fmt.Sprint("a-pad-", n)
		w.register("n0", &catalog.Instance{ID: name, Service: name, Port: 80, Connect: catalog.Connect{Native: true}}, "passing")
		must(t, w.put(configentry.ServiceIntentions, name, `"Sources": [{"Name": "web", "Action": "allow"}]`))
	}
	must(t, w.put(configentry.ProxyDefaults, "global", `"Config": {"protocol": "http"}`))
	must(t, w.put(configentry.IngressGateway, "gw-pad", `"Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "*"}]}]`))
	must(t, w.put(configentry.TerminatingGateway, "out-pad", `"Services": [{"Name": "*"}]`))
	watchers := []*watcher{
		watch("upstreams", Service{}.Upstreams, hideNode{}, UpstreamsRequest{Service: "web"}),
		watch("upstreams", Service{DefaultAllow: true}.Upstreams, hideNode{}, UpstreamsRequest{Service: "api"}),
		watch("match", w.config.Match, hideNode{}, configentry.Match{Names: catalog.ListOf("web"), Source: true}),
		watch("gateway services", w.catalog.GatewayServices, hideNode{}, catalog.GatewayServices{Gateway: "gw-pad"}),
		watch("gateway services", w.catalog.GatewayServices, acl.AllowAll(), catalog.GatewayServices{Gateway: "out-pad"}),
	}
	w.verify(watchers, "start")
	for n := range 40 {
		w.verify(watchers, fmt.Sprintf("step %d, %s", n, w.randomWrite(r)))
	}
}

func TestUnrelatedWritesFireNoWatch(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"web", "db", "other"} {
		w.register("n1", &catalog.Instance{ID: name, Service: name}, "passing")
		w.register("n1", sidecar(name+"-proxy", name, "transparent"), "passing")
	}
	must(t, w.put(configentry.ServiceIntentions, "db", `"Sources": [{"Name": "web", "Action": "allow"}]`))
	must(t, w.put(configentry.TerminatingGateway, "gw", `"Services": [{"Name": "db"}]`))
	watchers := append(w.queriesOf("web", acl.AllowAll(), false), w.queriesOf("web", hideNode{}, false)...)
	w.verify(watchers, "start")
	expectQuiet := func(step string, watchers []*watcher) {
		t.Helper()
		for _, q := range watchers {
			if q.watch.Fired() {
				t.Fatalf("%s fired %s", step, q.name)
			}
		}
	}
	for _, name := range []string{"other", "new"} {
		w.register("n3", &catalog.Instance{ID: name, Service: name}, "passing")
		w.register("n3", sidecar(name+"-proxy", name, "transparent", "other"), "critical")
		expectQuiet("registering "+name, watchers)
		must(t, w.put(configentry.ServiceIntentions, name, `"Sources": [{"Name": "other", "Action": "allow"}]`))
		must(t, w.put(configentry.ServiceDefaults, name, `"Destination": {"Addresses": ["%s.test"], "Port": 443}`, name))
		must(t, w.put(configentry.ServiceResolver, name, `"ConnectTimeout": "3s"`))
		must(t, w.put(configentry.TerminatingGateway, "out-"+name, `"Services": [{"Name": %q}]`, name))
		expectQuiet("configuring "+name, watchers)
	}

	// These results list every service, but no instances.
	names := []*watcher{
		watch("upstreams", Service{DefaultAllow: true}.Upstreams, acl.AllowAll(), UpstreamsRequest{Service: "web"}),
		watch("mesh services", Service{}.MeshServices, acl.AllowAll(), struct{}{}),
	}
	w.verify(names, "start")
	w.register("n4", &catalog.Instance{ID: "db", Service: "db"}, "critical")
	w.register("n4", sidecar("db-proxy", "db", ""), "critical")
	expectQuiet("a second instance", names)
}
