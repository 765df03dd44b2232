package peermesh

import (
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/internal/peering"
	"lictor/internal/state"
)

func TestExportedHealth(t *testing.T) {
	const passing, warning, critical = catalog.Passing, catalog.Warning, catalog.Critical
	type commands = []state.Command
	http := entry("proxy-defaults", "global", `"Config": {"protocol": "http"}`)
	down, db := sidecar("n", "api", critical), sidecar("n", "db", passing)
	builtin, ownListener, consulAgent := sidecar("n", "api", passing), sidecar("n", "api", passing), sidecar("n", "api", passing)
	builtin.Service.Meta = map[string]string{catalog.BuiltinProxyMeta: "true"}
	ownListener.Service.Proxy.Config = map[string]any{"envoy_public_listener_json": "{}"}
	consulAgent.Checks = append(consulAgent.Checks, &catalog.Check{Node: "n", CheckID: catalog.SerfHealth, Status: passing})
	terminating := commands{register("n", passing, catalog.Instance{Kind: catalog.TerminatingGateway, Service: "gateway"}),
		entry("terminating-gateway", "gateway", `"Services": [{"Name": "api"}]`), entry("service-resolver", "api", `"ConnectTimeout": "1s"`)}
	route := func(prefix string) state.Command {
		return entry("service-router", "api", `"Routes": [{"Match": {"HTTP": {"PathPrefix": %q}}, "Destination": {"Service": "db"}}]`, prefix)
	}
	split := func(weight int) state.Command {
		return entry("service-splitter", "api", `"Splits": [{"Weight": %d}, {"Weight": %d, "Service": "db"}]`, 100-weight, weight)
	}
	for name, c := range map[string]struct {
		commands commands
		healthy  bool
	}{
		"one passing":           {commands{down, sidecar("m", "api", passing)}, true},
		"warning":               {commands{sidecar("n", "api", warning)}, true},
		"all critical":          {commands{down}, false},
		"an older agent":        {commands{sidecar("OLD", "api", passing)}, false},
		"an unknown agent":      {commands{consulAgent}, false},
		"the built-in proxy":    {commands{builtin}, false},
		"its own listener":      {commands{ownListener}, false},
		"native":                {commands{down, register("n", passing, catalog.Instance{Service: "api", Connect: catalog.Connect{Native: true}})}, false},
		"terminating, TCP":      {terminating, false},
		"terminating, HTTP":     {append(commands{http}, terminating...), true},
		"failover":              {commands{down, db, entry("service-resolver", "api", `"Failover": {"*": {"Service": "db"}}`)}, true},
		"another datacenter":    {commands{db, entry("service-resolver", "api", `"Redirect": {"Service": "db", "Datacenter": "dc2"}`)}, false},
		"another peer":          {commands{db, entry("service-resolver", "api", `"Redirect": {"Service": "db", "Peer": "other"}`)}, false},
		"not the default route": {commands{http, down, db, route("/db")}, false},
		"a route for all":       {commands{http, down, db, route("/")}, true},
		"a split":               {commands{http, down, db, split(10)}, true},
		"a split of zero":       {commands{http, down, db, split(0)}, false},
		"only passing": {commands{sidecar("n", "api", warning),
			entry("service-resolver", "api", `"DefaultSubset": "a", "Subsets": {"a": {"OnlyPassing": true}}`)}, false},
		"an empty subset": {commands{sidecar("n", "api", passing),
			entry("service-resolver", "api", `"DefaultSubset": "a", "Subsets": {"a": {"Filter": "Service.Port == 9"}}`)}, false},
	} {
		e := Evaluator{Datacenter: "dc1", Agents: peering.Agents{"old": false}}
		services, problems := e.Services(newLog(t, c.commands...).DB().Read(), []string{"api", "plain"})
		if len(services) != 1 || len(problems) > 0 || services["api"].Healthy != c.healthy {
			t.Errorf("%s: got %d services, %+v and %v, want healthy: %t", name, len(services), services["api"], problems, c.healthy)
		}
	}
}

func TestInvalidNameSparesOtherExports(t *testing.T) {
	log := newLog(t, sidecar("n", "a b", catalog.Passing), sidecar("n", "api", catalog.Passing))
	if services, problems := (&Evaluator{Datacenter: "dc1"}).Services(log.DB().Read(), []string{"a b", "api"}); len(services) != 1 || len(problems) != 1 {
		t.Errorf("got %v and %v", services, problems)
	}
}

func TestTrustHasOnlyFirstCertificateOfARoot(t *testing.T) {
	want := []string{rootPEM("rsa")}
	bundle := "subject=Root\n-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n" + want[0] + rootPEM("version1")
	if trust, err := TrustFor(newLog(t, setRoot(bundle)).DB().Read(), "dc1", "far"); err != nil || !slices.Equal(trust.Roots, want) {
		t.Errorf("got %+v, %v", trust, err)
	}
}
