package xds

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"lictor/catalog"
	"lictor/internal/test/kit/tier"
)

var seeds = flag.Uint64("seeds", 30, "how many seeds TestRandomChanges runs")

// A randomRun changes the intentions, extensions and upstreams of one sidecar, breaks its streams and lets it reject updates.
type randomRun struct {
	*testAgent
	envoy  *modelEnvoy
	random *rand.Rand
	http   bool

	access  map[string]string // by caller: allow, deny, or the path that it may request
	invalid bool              // Envoy rejects one of the extensions
	ports   map[string]int    // of the authorizers' instances

	proxy     catalog.Proxy // with the extensions and their upstreams
	upstreams []catalog.Upstream
}

func TestRandomChanges(t *testing.T) {
	tier.Slow(t)
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startRandomRun(t, seed)
				for range 40 {
					r.step()
				}
				r.endRejections()
				r.envoy.run(envoyDrainTime + 5*time.Minute)
				r.checkDenials()
				r.checkEnd()
			})
		})
	}
}

func startRandomRun(t *testing.T, seed uint64) *randomRun {
	r := &randomRun{testAgent: newTestAgent(t), random: rand.New(rand.NewPCG(seed, 0)), access: map[string]string{}, ports: map[string]int{}}
	r.http = seed%3 > 0
	r.envoy = newModelEnvoy(t, oneOf[uint32](r, 34, 36, 40, 40, 40))
	t.Logf("Envoy 1.%d, HTTP: %t", r.envoy.series, r.http)
	r.put(`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`)
	for _, service := range []string{"authz", "policy"} {
		r.moveInstance(service, "v1")
		r.moveInstance(service, "v2")
	}
	r.changeAccess()
	r.changeExtensions()
	r.envoy.afterUpdate = func() { r.eachAuthorizer(func(string) {}) }
	r.envoy.connect(r.server)
	r.envoy.run(time.Minute)
	return r
}

func oneOf[T any](r *randomRun, choices ...T) T { return choices[r.random.IntN(len(choices))] }

func (r *randomRun) step() {
	oneOf(r, r.changeAccess, r.changeAccess, r.changeAccess, r.changeExtensions, r.changeExtensions, r.changeResolver, r.breakStream,
		r.breakStream, r.toggleRefusal, r.changeUpstreams, r.denyDuringNewUpstreams,
		func() { r.moveInstance(oneOf(r, "authz", "policy"), oneOf(r, "v1", "v2")) })()
	if r.random.IntN(2) == 0 {
		r.envoy.answer(r.random.IntN(4))
		return
	}
	d := oneOf(r, 15*time.Second, 15*time.Second, 15*time.Second, 4*time.Minute, envoyDrainTime-time.Second)
	r.t.Log("wait for", d)
	r.envoy.run(d)
	r.checkDenials()
	r.checkUpstreamClusters()
	r.eachAuthorizer(r.checkEndpoints)
}

// hasDiscoveredRules reports whether intentions reach open HTTP connections.
func (r *randomRun) hasDiscoveredRules() bool { return r.http && r.envoy.series >= 40 }

func (r *randomRun) changeAccess() {
	choices := []string{"allow", "deny"}
	if r.hasDiscoveredRules() { // a rejected inline rule blocks every later one, as the manual says
		choices = append(choices, "/public", "/rejected")
	}
	r.setAccess(oneOf(r, modelCallers...), oneOf(r, choices...))
}

func (r *randomRun) setAccess(caller, access string) {
	r.access[caller] = access
	var sources []string
	for _, caller := range modelCallers {
		if access := r.access[caller]; strings.HasPrefix(access, "/") {
			sources = append(sources, fmt.Sprintf(`{"Name": %q, "Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": %q}}]}`, caller, access))
		} else if access != "" {
			sources = append(sources, fmt.Sprintf(`{"Name": %q, "Action": %q}`, caller, access))
		}
	}
	r.t.Log("intentions:", r.access)
	r.put(`{"Kind": "service-intentions", "Name": "web", "Sources": [` + strings.Join(sources, ",") + `]}`)
}

func (r *randomRun) isDenied(caller string) bool {
	return r.access[caller] == "" || r.access[caller] == "deny"
}

func grpcAuthorizer(target map[string]any) catalog.EnvoyExtension {
	return catalog.EnvoyExtension{Name: "builtin/ext-authz", Arguments: map[string]any{"Config": map[string]any{"GrpcService": map[string]any{"Target": target}}}}
}

func (r *randomRun) changeExtensions() {
	proxy := catalog.Proxy{Config: map[string]any{"protocol": map[bool]string{true: "http", false: "tcp"}[r.http]}}
	authorizer, script := oneOf(r, "", "authz", "authz", "policy", "127.0.0.1:9300"), oneOf(r, "", "", "", "valid", "/rejected")
	if strings.Contains(authorizer, ":") {
		proxy.EnvoyExtensions = append(proxy.EnvoyExtensions, grpcAuthorizer(map[string]any{"URI": authorizer}))
	} else if authorizer != "" {
		proxy.EnvoyExtensions = append(proxy.EnvoyExtensions, grpcAuthorizer(map[string]any{"Service": map[string]any{"Name": authorizer}}))
		proxy.Upstreams = []catalog.Upstream{{DestinationName: authorizer}}
	}
	if r.invalid = r.http && script == "/rejected"; r.http && script != "" {
		proxy.EnvoyExtensions = append(proxy.EnvoyExtensions, inboundScript(script))
	}
	r.t.Logf("authorizer %q, script %q", authorizer, script)
	r.proxy = proxy
	r.register()
}

func (r *randomRun) register() {
	proxy := r.proxy
	proxy.Upstreams = slices.Concat(proxy.Upstreams, r.upstreams)
	r.setSidecar(webSidecar(proxy))
	synctest.Wait()
}

func (r *randomRun) changeUpstreams() { r.setUpstreams(r.random.IntN(20), oneOf(r, 0, 1, 12, 30)) }

// setUpstreams replaces the upstreams by a range of numbered services. Every fifth fails over, and every second is proxied as TCP.
func (r *randomRun) setUpstreams(first, count int) {
	r.t.Logf("%d upstreams from %d", count, first)
	r.upstreams = nil
	for i := first; i < first+count; i++ {
		u := catalog.Upstream{DestinationName: fmt.Sprint("app", i), LocalBindPort: 10000 + i}
		if i%5 == 0 {
			r.put(fmt.Sprintf(`{"Kind": "service-resolver", "Name": %q, "Failover": {"*": {"Service": "spare"}}}`, u.DestinationName))
		}
		if i%2 == 0 {
			u.Config = map[string]any{"protocol": "tcp"}
		}
		r.upstreams = append(r.upstreams, u)
	}
	r.register()
}

// denyDuringNewUpstreams requires that a deny waits for few new clusters, and that all of them arrive without time passing.
func (r *randomRun) denyDuringNewUpstreams() {
	e, caller := r.envoy, oneOf(r, modelCallers...)
	r.endRejections()
	r.setAccess(caller, "allow")
	r.setUpstreams(0, 0)
	e.run(3 * time.Minute)
	e.withholdsACKs = r.random.IntN(2) == 0
	count := oneOf(r, 25, 25, 25, 70)
	r.setUpstreams(100, count)
	e.answer(r.random.IntN(8))
	before := e.created
	r.setAccess(caller, "deny")
	for c := e.active(); (e.admits(c, caller) || (c.callers[caller] && !r.hasDiscoveredRules())) && len(e.stream.responses) > 0; c = e.active() {
		e.answer(1)
	}
	if waited := e.created - before; e.admits(e.active(), caller) || waited > 16 {
		r.t.Fatalf("the deny of %s waited for %d new clusters", caller, waited)
	}
	e.answer(1000)
	r.checkUpstreamClusters()
	e.releaseACKs()
	r.setUpstreams(100, 1) // for speed
}

func (r *randomRun) checkUpstreamClusters() {
	names := strings.Join(slices.Collect(maps.Keys(r.envoy.clusters)), " ")
	for _, u := range r.upstreams {
		if !strings.Contains(names, u.DestinationName+".") {
			r.t.Fatalf("the upstream %s has no cluster", u.DestinationName)
		}
	}
}

func (r *randomRun) changeResolver() {
	settings := oneOf(r, `"DefaultSubset": ""`, `"DefaultSubset": "v1"`, `"DefaultSubset": "v2"`,
		`"DefaultSubset": "v1", "Failover": {"v1": {"ServiceSubset": "v2"}}`)
	r.t.Log("resolver:", settings)
	r.put(`{"Kind": "service-resolver", "Name": "authz", ` + settings +
		`, "Subsets": {"v1": {"Filter": "Service.Meta.version == v1"}, "v2": {"Filter": "Service.Meta.version == v2"}}}`)
}

func (r *randomRun) moveInstance(service, version string) {
	r.ports[service+version] = 1 + r.random.IntN(65535)
	r.t.Log("instances:", r.ports)
	r.setInstance(service, version, r.ports[service+version])
}

func (r *randomRun) toggleRefusal() {
	if e := r.envoy; e.refusesListeners {
		r.t.Log("Envoy accepts listeners again")
		e.refusesListeners = false
		e.run(3 * time.Minute)
	} else if r.random.IntN(2) == 0 {
		r.t.Log("Envoy refuses listeners")
		e.refusesListeners = true
	}
}

func (r *randomRun) endRejections() {
	r.envoy.refusesListeners = false
	for r.invalid {
		r.changeExtensions()
	}
	for slices.Contains(slices.Collect(maps.Values(r.access)), "/rejected") {
		r.changeAccess()
	}
}

// breakStream loses the responses in flight, and sometimes the answer to one that Envoy has applied.
func (r *randomRun) breakStream() {
	e, old := r.envoy, r.envoy.stream
	if len(old.responses) > 0 && r.random.IntN(2) == 0 {
		e.apply(<-old.responses)
	}
	how := oneOf(r, "closed", "closed", "half-open", "outage", "restart")
	r.t.Log("broken stream:", how)
	if how != "half-open" {
		old.cancel()
	}
	if how == "outage" {
		time.Sleep(time.Hour)
	}
	oneOf(r, r.changeAccess, r.changeExtensions, r.changeResolver, r.changeUpstreams, func() {})()
	if how == "restart" {
		r.restart()
		for _, c := range e.chains {
			c.authorizers = nil // the manual says that a restart loses them
		}
	}
	e.connect(r.server)
	old.cancel()
}

// checkDenials requires that a denied caller keeps access only on a draining chain, and only if that checks no further request.
func (r *randomRun) checkDenials() {
	e := r.envoy
	for _, c := range e.openChains() {
		for _, caller := range modelCallers {
			switch {
			case !r.isDenied(caller):
			case r.hasDiscoveredRules() && e.admits(c, caller):
				r.t.Fatalf("%s can still send requests on a chain that closes at %v", caller, c.closesAt)
			case c == e.active() && (e.admits(c, caller) || c.callers[caller]) && !e.refusesListeners:
				r.t.Fatalf("%s can connect, or its connections do not drain", caller)
			}
		}
	}
}

// eachAuthorizer visits the clusters that open connections ask, and requires that they exist.
func (r *randomRun) eachAuthorizer(visit func(cluster string)) {
	for _, c := range r.envoy.openChains() {
		for _, name := range c.authorizers {
			if r.envoy.clusters[name] == nil {
				r.t.Fatalf("a chain that closes at %v lacks the authorizer %s", c.closesAt, name)
			}
			visit(name)
		}
	}
}

// checkEndpoints requires that a cluster has endpoints, and only current ones.
func (r *randomRun) checkEndpoints(name string) {
	e := r.envoy
	if e.clusters[name].GetClusterType() != nil {
		name = "failover-target~0~" + name
	} else if e.clusters[name].GetType() != clusterv3.Cluster_EDS {
		return
	}
	isGone := func(port uint32) bool { return !slices.Contains(slices.Collect(maps.Values(r.ports)), int(port)) }
	if ports := e.ports[name]; len(ports) == 0 || slices.ContainsFunc(ports, isGone) {
		r.t.Fatalf("the authorizer %s has the ports %v", name, ports)
	}
}

// checkEnd requires that allowed callers are admitted, and that nothing unused is left, once Envoy has had time to drain.
func (r *randomRun) checkEnd() {
	e := r.envoy
	for _, caller := range modelCallers {
		if !r.isDenied(caller) && !e.admits(e.active(), caller) {
			r.t.Errorf("%s is denied", caller)
		}
	}
	fresh := newModelEnvoy(r.t, e.series)
	fresh.connect(r.server)
	fresh.run(time.Minute)
	for name := range e.clusters {
		if fresh.clusters[name] == nil {
			r.t.Errorf("the cluster %s is never removed", name)
		}
	}
	for _, typeURL := range []string{clusterType, listenerType, routeType} {
		for name := range fresh.versions[typeURL] {
			if e.versions[typeURL][name] == "" {
				r.t.Errorf("%s never arrives", name)
			}
		}
	}
}
