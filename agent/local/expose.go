package local

import (
	"cmp"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
)

// An exposure routes one check through a listener of its service's proxy.
type exposure struct {
	proxyID, host string
	path          catalog.ExposePath // ListenerPort is 0 if no port was free
}

// An exposer implements Proxy.Expose.Checks. inventory.mu guards its maps.
type exposer struct {
	*inventory
	proxies map[string]bool     // IDs of services that may have Expose.Checks set
	checks  map[string]exposure // by check ID
}

// ExposedChecks returns the listeners that a proxy must open for the checks of its service, sorted by port. The channel that
// Service returns for the proxy is closed when they change.
func (x *exposer) ExposedChecks(proxyID string) []catalog.ExposePath {
	x.mu.Lock()
	defer x.mu.Unlock()
	var paths []catalog.ExposePath
	for _, e := range x.checks {
		if e.proxyID == proxyID && e.path.ListenerPort != 0 {
			paths = append(paths, e.path)
		}
	}
	slices.SortFunc(paths, func(a, b catalog.ExposePath) int { return a.ListenerPort - b.ListenerPort })
	return paths
}

// checksOf returns the checks that the proxies among keys expose.
func (x *exposer) checksOf(keys []key) (checks []key) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for id, e := range x.checks {
		if slices.Contains(keys, key{serviceKind, e.proxyID}) {
			checks = append(checks, key{checkKind, id})
		}
	}
	return checks
}

// track records a new or changed service for reconcile. The caller holds mu.
func (x *exposer) track(row *catalog.Instance) {
	if row.Proxy.Expose.Checks {
		x.proxies[row.ID] = true
	}
}

// reconcile assigns and releases ports, and returns the checks whose target changed. The caller holds mu.
func (x *exposer) reconcile() []*check {
	old := x.checks
	x.checks = x.plan()
	var rerouted []*check
	for id, e := range old {
		if _, still := x.checks[id]; !still {
			rerouted = append(rerouted, x.update(id, e))
		}
	}
	for id, e := range x.checks {
		if e != old[id] {
			rerouted = append(rerouted, x.update(id, old[id]))
		}
	}
	return slices.DeleteFunc(rerouted, func(c *check) bool { return c == nil })
}

// update publishes a changed exposure and returns its check, or nil if that was deregistered.
func (x *exposer) update(id string, old exposure) *check {
	next := x.checks[id]
	for _, proxyID := range []string{old.proxyID, next.proxyID} {
		if p := x.table.service(proxyID); p != nil {
			close(p.changed)
			p.changed = make(chan struct{})
		}
	}
	if next.proxyID != "" && next.path.ListenerPort == 0 {
		x.Log.Error("cannot expose check: no free port between ports.expose_min_port and ports.expose_max_port", "check", id)
	}
	c := x.table.check(id)
	if c != nil {
		row := *c.row
		row.ExposedPort = next.path.ListenerPort
		c.row = &row
		x.markCheckDirty(c)
	}
	return c
}

// plan returns the exposures that the registrations call for. A check keeps its port. Of several proxies for one service, the
// one with the lowest ID is used.
func (x *exposer) plan() map[string]exposure {
	if len(x.proxies) == 0 {
		return nil
	}
	t, planned := x.table, map[string]exposure{}
	for _, proxyID := range sortedKeys(x.proxies) {
		p := t.service(proxyID)
		if p == nil || !p.row.Proxy.Expose.Checks {
			delete(x.proxies, proxyID)
			continue
		}
		// ACLs authorize a proxy for the destination's name, so the ID must not select another service.
		target := t.service(p.row.Proxy.DestinationServiceID)
		if target == nil || target.row.Service != p.row.Proxy.DestinationServiceName {
			continue
		}
		for id, c := range target.checks {
			if path, ok := exposePath(c); ok && planned[id].proxyID == "" {
				planned[id] = exposure{proxyID, cmp.Or(p.row.Address, t.node.Address), path}
			}
		}
	}
	x.assignPorts(planned)
	return planned
}

// assignPorts sets the listener ports, avoiding those of explicitly exposed paths.
func (x *exposer) assignPorts(planned map[string]exposure) {
	explicit := map[int]bool{}
	for _, s := range x.table.services {
		for _, p := range s.row.Proxy.Expose.Paths {
			explicit[p.ListenerPort] = explicit[p.ListenerPort] || !s.deleted
		}
	}
	used := maps.Clone(explicit)
	for id := range planned {
		used[x.checks[id].path.ListenerPort] = true
	}
	previous := map[string]int{} // ports from before a restart, on which the proxy still listens
	for id := range planned {
		port := x.table.checks[id].resumed.exposedPort
		if port != 0 && port >= x.ExposePorts.Min && port <= x.ExposePorts.Max && !used[port] {
			previous[id], used[port] = port, true
		}
	}
	free := x.ExposePorts.Min
	for _, id := range sortedKeys(planned) {
		for used[free] {
			free++
		}
		e := planned[id]
		if port := cmp.Or(x.checks[id].path.ListenerPort, previous[id]); port != 0 && !explicit[port] {
			e.path.ListenerPort = port
		} else if free <= x.ExposePorts.Max {
			e.path.ListenerPort, used[free] = free, true
		}
		planned[id] = e
	}
}

// exposePath returns the path of an HTTP or gRPC check. Checks that use TLS are not exposed, because the listener is plaintext.
func exposePath(c *check) (catalog.ExposePath, bool) {
	switch c.row.Type {
	case catalog.TypeHTTP:
		if u, err := url.Parse(c.def.HTTP); err == nil && u.Scheme == "http" {
			port, err := strconv.Atoi(cmp.Or(u.Port(), "80"))
			return catalog.ExposePath{Path: cmp.Or(u.EscapedPath(), "/"), LocalPathPort: port, Protocol: "http"}, err == nil
		}
	case catalog.TypeGRPC:
		address, _, _ := strings.Cut(c.def.GRPC, "/")
		if _, text, err := net.SplitHostPort(address); err == nil && !c.def.GRPCUseTLS {
			port, err := strconv.Atoi(text)
			return catalog.ExposePath{Path: "/grpc.health.v1.Health/Check", LocalPathPort: port, Protocol: "http2"}, err == nil
		}
	}
	return catalog.ExposePath{}, false
}

// reroute returns the definition to run: d itself, or a copy that targets the proxy.
func (e exposure) reroute(d *catalog.CheckDefinition) *catalog.CheckDefinition {
	if e.path.ListenerPort == 0 {
		return d
	}
	routed, listener := *d, hostPort(e.host, e.path.ListenerPort)
	if d.Type() == catalog.TypeGRPC {
		address, _, _ := strings.Cut(d.GRPC, "/")
		routed.GRPC = listener + d.GRPC[len(address):]
	} else if u, err := url.Parse(d.HTTP); err == nil {
		u.Host = listener
		routed.HTTP = u.String()
	}
	return &routed
}
