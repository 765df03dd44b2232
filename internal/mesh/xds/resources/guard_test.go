package resources

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

func TestIntentionsChangeOnlyTheirFilters(t *testing.T) {
	for _, c := range []struct {
		name, proxy string
		entries     []string
		since       Series
	}{
		{"TCP", "{}", nil, 36},
		{"HTTP", "{}", []string{httpDefaults}, 36},
		{"override", ownListener, nil, 36},
	} {
		for _, envoy := range []Series{c.since - 1, c.since} {
			snap := sidecarSnapshot(t, c.proxy, c.entries...)
			before := generateFor(t, snap, envoy)
			snap.Intentions = []*configentry.Intention{{SourceName: "api", DestinationName: "web", Action: configentry.Deny}}
			after := generateFor(t, snap, envoy)
			discovered := hasLine(renderSet(t, after), "filter{name:envoy.filters...rbac,...svc/api$")
			unchanged := renderLines(t, "", before.Listeners) == renderLines(t, "", after.Listeners)
			if want := envoy == c.since; discovered != want || unchanged != want {
				t.Errorf("%s, Envoy %s: got\n%s", c.name, envoy, renderSet(t, after))
			}
		}
	}
}

// A default configuration would admit callers while the filter is missing.
func TestDiscoveredFiltersHaveNoDefault(t *testing.T) {
	text := renderSet(t, generateFor(t, sidecarSnapshot(t, "{}", httpDefaults), sinceGuards))
	const order = "http_filters:[{name:envoy.filters.http.jwt_authn.intentions,config_discovery:...{name:envoy.filters.http.rbac,config_discovery:...router"
	if !hasLine(text, order) || hasLine(text, "default_config") {
		t.Errorf("got\n%s", text)
	}
}

func TestEpochLeavesPlaintextChainAlone(t *testing.T) {
	set := generateFor(t, sidecarSnapshot(t, `{"Mode":"transparent","MutualTLSMode":"permissive"}`), sinceGuards)
	set.Guards[0].SetEpoch("e1")
	chains := set.Listeners[len(set.Listeners)-1].FilterChains
	if !hasLine(renderLines(t, "", chains[:1]), "lictor.intentions:{epoch:e1}") || chains[1].Metadata != nil {
		t.Errorf("got\n%s", renderLines(t, "", chains))
	}
}

func TestEachLinkedServiceHasItsOwnFilters(t *testing.T) {
	const spec = `"Services":[{"Name":"db"},{"Name":"legacy"}]`
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{
		"TCP and HTTP": {
			envoy: sinceGuards, spec: spec,
			entries: []string{`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"allow"}]}`},
			want: []string{"filter{name:envoy.filters.network.rbac/db,...svc/web$", "filter{name:envoy.filters.http.rbac/legacy,",
				"listener{...{name:envoy.filters.network.rbac/db,config_discovery...{name:envoy.filters.http.rbac/legacy,config_discovery"},
			absent: []string{"filter{name:envoy.filters.http.rbac/legacy,...svc/web$"},
		},
		"only chains that do not normalize check the form of paths": {
			envoy: sinceGuards, spec: spec,
			entries: []string{`{"Kind":"service-intentions","Name":"legacy","Sources":[{"Name":"web","Permissions":[
				{"Action":"allow","HTTP":{"PathPrefix":"/public/"}}]}]}`},
			want: []string{"filter{name:envoy.filters.http.rbac.normalized/legacy,.../public/", "normalize_path:true",
				"filter{name:envoy.filters.http.rbac/legacy,.../public/...name::path"},
			absent: []string{"filter{name:envoy.filters.http.rbac.normalized/legacy,...name::path", "listener{...envoy.filters.http.rbac/legacy"},
		},
	})
}
