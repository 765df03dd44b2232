package resources

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/state"
)

const httpDefaults = `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`

// sidecarSnapshot builds the snapshot of web's sidecar from the JSON of its Proxy block and of config entries. Every
// target has one healthy instance.
func sidecarSnapshot(t testing.TB, proxy string, entries ...string) *proxystate.Snapshot {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	check(err)
	mesh := &configentry.MeshSettings{}
	for _, text := range entries {
		var form configentry.Form
		check(json.Unmarshal([]byte(text), &form))
		entry, err := configentry.Parse(form)
		check(err)
		if entry.Kind == configentry.Mesh {
			check(json.Unmarshal([]byte(text), mesh))
		}
		_, err = (&configentry.Service{Log: log}).Put(t.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
		check(err)
	}
	service := &catalog.Instance{Kind: catalog.ConnectProxy, Port: 21000, Proxy: catalog.Proxy{DestinationServiceName: "web", LocalServicePort: 8080}}
	check(json.Unmarshal([]byte(proxy), &service.Proxy))
	lookup := configentry.NewLookup(log.DB().Read())
	request, _ := serviceconfig.RequestFor(service)
	snap := &proxystate.Snapshot{Endpoints: map[proxystate.EndpointKey][]*catalog.Entry{}, Config: proxystate.Config{
		Datacenter: "dc1", Service: service, Central: serviceconfig.Resolve(lookup, request), Mesh: mesh,
		Roots: &ca.Roots{TrustDomain: "td", Roots: []*ca.Root{{RootCert: "root"}}}, Leaf: &ca.Leaf{CertPEM: "leaf"}, DefaultAllow: true,
	}}
	service.Proxy = snap.Central.Merge(service.Proxy)
	for _, registered := range service.Proxy.Upstreams {
		u := &proxystate.Upstream{Upstream: registered, Targets: map[string]proxystate.Target{}}
		u.Chain, err = discoverychain.Compile(lookup, discoverychain.Request{Service: u.DestinationName, Datacenter: "dc1"}, "td")
		check(err)
		for id, target := range u.Chain.Targets {
			key := proxystate.EndpointKey{Service: target.Service}
			u.Targets[id] = proxystate.Target{Instances: key}
			snap.Endpoints[key] = instanceAt("192.0.2.1", catalog.Passing)
		}
		snap.Upstreams = append(snap.Upstreams, u)
	}
	return snap
}

func instanceAt(address, status string) []*catalog.Entry {
	return []*catalog.Entry{{
		Node:    &catalog.Node{Address: address},
		Service: &catalog.Instance{Port: 21000, Proxy: catalog.Proxy{DestinationServiceName: "db"}},
		Checks:  []*catalog.Check{{Status: status}},
	}}
}

// renderLines formats each resource as one line of JSON without spaces and quotes.
func renderLines[M proto.Message](t testing.TB, kind string, all []M) (text string) {
	t.Helper()
	for _, m := range all {
		checkFieldsAreReviewed(t, m)
		line, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		text += kind + strings.NewReplacer(" ", "", `"`, "").Replace(string(line)) + "\n"
	}
	return text
}

func renderSet(t testing.TB, set Set) string {
	t.Helper()
	var filters string
	for _, g := range set.Guards {
		filters += renderLines(t, "filter", g.Filters)
	}
	return filters + renderLines(t, "cluster", set.Clusters) + renderLines(t, "endpoints", set.Endpoints) +
		renderLines(t, "listener", set.Listeners) + renderLines(t, "routes", set.Routes) + renderLines(t, "secret", set.Secrets) +
		strings.Join(slices.Concat(set.Warnings, set.Errors), "\n")
}

// hasLine reports whether a line contains the pattern, in which "..." matches anything.
func hasLine(text, pattern string) bool {
	return regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(pattern), `\.\.\.`, ".*")).MatchString(text)
}

// Generate returns a proxy's first configuration.
func Generate(snap *proxystate.Snapshot, envoy Series) (Set, error) {
	return new(Proxy).Generate(snap, envoy, nil)
}
