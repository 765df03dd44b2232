//go:build e2e

package grpcxds

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// upstream is the service whose discovery chain is tested.
const upstream = "api"

// An instance is a backend in the catalog.
type instance struct{ service, version, status string }

func (i instance) id() string { return i.service + "@" + i.version }

// instances are the same for all seeds. The service "v1.api" has the SNI of a subset of "api".
var instances = []instance{
	{upstream, "v1", catalog.Passing}, {upstream, "v2", catalog.Critical},
	{"v1.api", "v1", catalog.Passing}, {"v1.api", "v2", catalog.Warning},
	{"next", "v1", catalog.Passing}, {"next", "v2", catalog.Passing},
	{"slow_one", "v1", catalog.Critical}, {"slow_one", "v2", catalog.Warning},
	{"down", "v1", catalog.Critical},
}

// subsets are those of every resolver that has any. inSubset states their meaning.
var subsets = map[string]configentry.Subset{
	"v1": {Filter: "Service.Meta.version == v1"}, "v2": {Filter: "Service.Meta.version == v2"}, "passing": {OnlyPassing: true},
}

func (i instance) inSubset(name string) bool {
	return name == "" || name == i.version || (name == "passing" && i.status == catalog.Passing)
}

// A criterion pairs a route's match with its meaning.
type criterion struct {
	match   configentry.HTTPMatch
	matches func(path, team string) bool
}

func teamHeader(h configentry.HeaderMatch) configentry.HTTPMatch {
	h.Name = "team"
	return configentry.HTTPMatch{Header: []configentry.HeaderMatch{h}}
}

var criteria = []criterion{
	{configentry.HTTPMatch{PathExact: "/a/b"}, func(path, _ string) bool { return path == "/a/b" }},
	{configentry.HTTPMatch{PathExact: "/a/B", CaseInsensitive: true}, func(path, _ string) bool { return strings.ToLower(path) == "/a/b" }},
	{configentry.HTTPMatch{PathPrefix: "/a/"}, func(path, _ string) bool { return strings.HasPrefix(path, "/a/") }},
	{configentry.HTTPMatch{PathPrefix: "/A", CaseInsensitive: true}, func(path, _ string) bool { return strings.HasPrefix(strings.ToLower(path), "/a") }},
	{configentry.HTTPMatch{PathPrefix: "/pkg.Svc"}, func(path, _ string) bool { return strings.HasPrefix(path, "/pkg.Svc") }},
	{configentry.HTTPMatch{PathRegex: "/a/b|/pkg.Svc/Get"}, func(path, _ string) bool { return path == "/a/b" || strings.HasSuffix(path, "Svc/Get") }},
	{teamHeader(configentry.HeaderMatch{Exact: "blue"}), func(_, team string) bool { return team == "blue" }},
	{teamHeader(configentry.HeaderMatch{Exact: "blue", Invert: true}), func(_, team string) bool { return team != "" && team != "blue" }},
	{teamHeader(configentry.HeaderMatch{Prefix: "blue"}), func(_, team string) bool { return strings.HasPrefix(team, "blue") }},
	{teamHeader(configentry.HeaderMatch{Suffix: "blue"}), func(_, team string) bool { return strings.HasSuffix(team, "blue") }},
	{teamHeader(configentry.HeaderMatch{Regex: "[bB]lue"}), func(_, team string) bool { return team == "blue" || team == "Blue" }},
	{teamHeader(configentry.HeaderMatch{Present: true}), func(_, team string) bool { return team != "" }},
	{teamHeader(configentry.HeaderMatch{Present: true, Invert: true}), func(_, team string) bool { return team == "" }},
	{configentry.HTTPMatch{PathPrefix: "/a", Header: []configentry.HeaderMatch{{Name: "team", Prefix: "b"}, {Name: "team", Suffix: "e"}}},
		func(path, team string) bool { return strings.HasPrefix(path, "/a") && team == "blue" }},
}

func randomRoutedCall(r *rand.Rand) call {
	c := call{path: pick(r, "/a/b", "/a/bc", "/A/B", "/x/a/b", "/pkg.Svc/Get", "/pkgxSvc/Get")}
	if team := pick(r, "", "", "blue", "Blue", "blue-green", "navy-blue"); team != "" {
		c.header = map[string]string{"team": team}
	}
	return c
}

// A target is a service, or one of its subsets.
type target struct{ service, subset string }

// A chainModel holds the config entries of the upstream's chain, and states what they mean.
type chainModel struct {
	Services  []string // an entry refers only to its own service and to earlier ones; the upstream is last
	Resolvers map[string]*configentry.Resolver
	Splitters map[string]*configentry.Splitter
	Router    configentry.Router
	criteria  []criterion // of each route
}

func randomChain(r *rand.Rand) *chainModel {
	m := &chainModel{Resolvers: map[string]*configentry.Resolver{}, Splitters: map[string]*configentry.Splitter{}}
	others := []string{"v1.api", "next", "slow_one", "down"}
	r.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	for _, service := range append(others, upstream) {
		m.addService(r, service)
	}
	for range r.IntN(6) {
		c, to := pick(r, criteria...), m.randomTarget(r)
		m.criteria = append(m.criteria, c)
		m.Router.Routes = append(m.Router.Routes, configentry.Route{
			Match:       &configentry.RouteMatch{HTTP: &c.match},
			Destination: &configentry.RouteDestination{Service: implicit(upstream, to.service), ServiceSubset: to.subset},
		})
	}
	return m
}

// implicit leaves out the name of an entry's own service.
func implicit(own, service string) string {
	if service == own {
		return ""
	}
	return service
}

func (m *chainModel) randomTarget(r *rand.Rand) target {
	to := target{service: pick(r, m.Services...)}
	if resolver := m.Resolvers[to.service]; resolver != nil && resolver.Subsets != nil {
		to.subset = pick(r, "", "", "v1", "v2", "passing")
	}
	return to
}

func (m *chainModel) addService(r *rand.Rand, service string) {
	switch kind := r.IntN(5); {
	case kind == 0 && len(m.Services) > 0:
		to := m.randomTarget(r)
		m.Resolvers[service] = &configentry.Resolver{Redirect: &configentry.Redirect{Service: to.service, ServiceSubset: to.subset}}
	case kind > 1:
		m.Resolvers[service] = &configentry.Resolver{Subsets: subsets, DefaultSubset: pick(r, "", "v1", "v2"), Failover: map[string]configentry.Failover{}}
	}
	m.Services = append(m.Services, service)
	if resolver := m.Resolvers[service]; resolver != nil && resolver.Redirect == nil {
		for range r.IntN(3) {
			resolver.Failover[pick(r, "*", "*", "v1", "v2")] = m.randomFailover(r)
		}
	}
	if r.IntN(2) == 0 {
		return
	}
	splitter, used := &configentry.Splitter{}, map[target]bool{}
	for _, weight := range pick(r, []float32{100}, []float32{100, 0}, []float32{90, 10}, []float32{25, 75}, []float32{66.67, 0, 33.33}, []float32{10, 20, 70}) {
		to := m.randomTarget(r)
		split := configentry.Split{Weight: weight, Service: implicit(service, to.service), ServiceSubset: to.subset}
		if used[to] { // only a split with header settings may repeat a target
			split.RequestHeaders = &configentry.HeaderChanges{Set: map[string]string{"x-trial": "on"}}
		}
		used[to] = true
		splitter.Splits = append(splitter.Splits, split)
	}
	m.Splitters[service] = splitter
}

func (m *chainModel) randomFailover(r *rand.Rand) (f configentry.Failover) {
	if r.IntN(2) == 0 {
		to := m.randomTarget(r)
		return configentry.Failover{Service: to.service, ServiceSubset: to.subset}
	}
	for range 1 + r.IntN(3) {
		to := m.randomTarget(r)
		f.Targets = append(f.Targets, &configentry.FailoverTarget{Service: to.service, ServiceSubset: to.subset})
	}
	return f
}

// unavailable stands for a backend when no instance is healthy.
const unavailable = "no instance"

// A share is a fraction of the requests, each of which may go to any of the backends.
type share struct {
	fraction float64
	backends []string
}

// shares applies the first route that matches.
func (m *chainModel) shares(c call) []share {
	i := slices.IndexFunc(m.criteria, func(cr criterion) bool { return cr.matches(c.path, c.header["team"]) })
	if i < 0 {
		return m.split(target{service: upstream}, 1)
	}
	d := m.Router.Routes[i].Destination
	return m.split(target{cmp.Or(d.Service, upstream), d.ServiceSubset}, 1)
}

// split applies a service's splitter unless a subset is named. A split to the splitter's own service goes to its resolver.
func (m *chainModel) split(at target, fraction float64) (shares []share) {
	splitter := m.Splitters[at.service]
	if splitter == nil || at.subset != "" {
		return []share{{fraction, m.backends(at)}}
	}
	for _, s := range splitter.Splits {
		to, part := target{cmp.Or(s.Service, at.service), s.ServiceSubset}, fraction*float64(s.Weight)/100
		if to.service == at.service {
			shares = append(shares, share{part, m.backends(to)})
		} else {
			shares = append(shares, m.split(to, part)...)
		}
	}
	return shares
}

// resolve follows redirects, which bypass splitters, and applies the default subset.
func (m *chainModel) resolve(at target) target {
	switch r := m.Resolvers[at.service]; {
	case r == nil:
		return at
	case r.Redirect != nil:
		return m.resolve(target{r.Redirect.Service, r.Redirect.ServiceSubset})
	default:
		return target{at.service, cmp.Or(at.subset, r.DefaultSubset)}
	}
}

// backends returns the healthy instances of a target, or else of its first failover target that has any. Failover is not transitive.
func (m *chainModel) backends(at target) (ids []string) {
	at = m.resolve(at)
	for _, to := range append([]target{at}, m.failover(at)...) {
		for _, i := range instances {
			if i.service == to.service && i.inSubset(to.subset) && i.status != catalog.Critical {
				ids = append(ids, i.id())
			}
		}
		if len(ids) > 0 {
			return ids
		}
	}
	return []string{unavailable}
}

func (m *chainModel) failover(at target) (targets []target) {
	r := m.Resolvers[at.service]
	if r == nil {
		return nil
	}
	f, ok := r.Failover[at.subset]
	if !ok {
		f = r.Failover["*"]
	}
	if f.Service != "" {
		targets = append(targets, m.resolve(target{f.Service, f.ServiceSubset}))
	}
	for _, to := range f.Targets {
		targets = append(targets, m.resolve(target{to.Service, to.ServiceSubset}))
	}
	return targets
}
