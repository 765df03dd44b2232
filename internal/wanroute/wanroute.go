// Package wanroute chooses the route of each connection to a datacenter that is federated through mesh gateways, and records the
// attempts for the operator.
package wanroute

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// A Kind is a kind of route.
type Kind string

// The kinds, from the most to the least preferred.
const (
	LocalGateway   Kind = "local-gateway"   // a marked mesh gateway of this datacenter
	RemoteGateway  Kind = "remote-gateway"  // one that the destination has reported
	PrimaryGateway Kind = "primary-gateway" // an entry of primary_gateways
	Direct         Kind = "direct"          // the server's own address
)

var kinds = [...]Kind{LocalGateway, RemoteGateway, PrimaryGateway, Direct}

// A Route is a first hop.
type Route struct {
	Kind     Kind
	Address  string // host:port
	Critical bool   // the gateway fails a health check
}

// compareRoutes orders routes by preference.
func compareRoutes(a, b Route) int {
	rank := func(r Route) int {
		if r.Critical {
			return 2*slices.Index(kinds[:], r.Kind) + 1
		}
		return 2 * slices.Index(kinds[:], r.Kind)
	}
	return cmp.Compare(rank(a), rank(b))
}

// same reports whether two routes stand or fall together. A datacenter's servers are all directly reachable, or none is.
func (r Route) same(other Route) bool {
	return r.Kind == other.Kind && (r.Kind == Direct || r.Address == other.Address)
}

// Config configures a Chooser.
type Config struct {
	Context context.Context // ends the attempts that outlast their dial
	// Connect opens a TCP connection to the first hop.
	Connect func(ctx context.Context, r Route) (net.Conn, error)
	// InUse reports whether a datacenter is still dialed through gateways. The attempts of the others are evicted.
	InUse func(datacenter string) bool
}

// A Chooser dials other datacenters. It is safe for concurrent use.
type Chooser struct {
	cfg Config

	mu          sync.Mutex // guards datacenters and each history
	datacenters map[string]*history
}

// history is what the attempts to reach one datacenter have shown.
type history struct {
	proven   Route         // the next dial starts with it; zero before the first handshake
	took     time.Duration // by its last handshake
	checked  time.Time     // when a route better than proven was last tried
	attempts []Attempt     // the last of each route, oldest first
}

const (
	maxRoutesPerKind = 3                // in one dial
	maxAttempts      = 32               // recorded for one datacenter
	checkInterval    = 10 * time.Second // between tries of a better route while a worse one works
)

// New returns a Chooser that has tried no route.
func New(c Config) *Chooser { return &Chooser{cfg: c, datacenters: map[string]*history{}} }

// A plan is the order of one dial's attempts.
type plan struct {
	routes    []Route
	together  int           // the number of routes that start at once
	headStart time.Duration // that those should get before the next one
}

// plan starts with the proven route, so that routes which drop packets cost no time. Now and then it also starts a better one.
func (c *Chooser) plan(datacenter string, routes []Route) plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.history(datacenter)
	routes = slices.Clone(routes)
	rand.Shuffle(len(routes), func(i, j int) { routes[i], routes[j] = routes[j], routes[i] }) // spreads the servers over the gateways
	slices.SortStableFunc(routes, func(a, b Route) int { return cmp.Or(compareRoutes(a, b), h.compareFailures(a, b)) })
	p := plan{together: 1}
	if i := slices.IndexFunc(routes, h.proven.same); i >= 0 {
		h.proven = routes[i] // its health may have changed
		p.routes, p.headStart = []Route{h.proven}, 2*h.took
		better := routes[:slices.IndexFunc(routes, func(r Route) bool { return compareRoutes(r, h.proven) >= 0 })]
		if len(better) > 0 && time.Since(h.checked) >= checkInterval {
			p.routes, p.together, h.checked = append(p.routes, slices.MinFunc(better, h.compareFailures)), 2, time.Now()
		}
	}
	counts := map[Kind]int{}
	for _, r := range routes {
		if counts[r.Kind] < maxRoutesPerKind && !slices.ContainsFunc(p.routes, r.same) {
			counts[r.Kind]++
			p.routes = append(p.routes, r)
		}
	}
	return p
}

// history returns a datacenter's history, creating it if needed. The caller holds mu.
func (c *Chooser) history(datacenter string) *history {
	h := c.datacenters[datacenter]
	if h == nil {
		maps.DeleteFunc(c.datacenters, func(name string, _ *history) bool { return !c.cfg.InUse(name) })
		h = new(history)
		c.datacenters[datacenter] = h
	}
	return h
}

// compareFailures orders the routes that have not failed first, and then those whose failure is oldest, so that each gets its turn.
func (h *history) compareFailures(a, b Route) int {
	failed := func(r Route) time.Time {
		if i := slices.IndexFunc(h.attempts, func(at Attempt) bool { return at.Kind == r.Kind && at.Address == r.Address && at.Error != "" }); i >= 0 {
			return h.attempts[i].Time
		}
		return time.Time{}
	}
	return failed(a).Compare(failed(b))
}

// record stores the result of an attempt. first means that no other attempt of its dial has succeeded. A failure alone unseats no
// route, because one stopped server fails them all.
func (c *Chooser) record(datacenter string, r Route, a Attempt, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.history(datacenter)
	h.attempts = append(slices.DeleteFunc(h.attempts, func(old Attempt) bool { return old.Kind == a.Kind && old.Address == a.Address }), a)
	h.attempts = slices.Delete(h.attempts, 0, max(len(h.attempts)-maxAttempts, 0))
	if a.Error == "" && (first || compareRoutes(r, h.proven) < 0) {
		h.proven, h.took = r, time.Since(a.Time)
	}
}

// Proven returns the kind of route that the next dial to a datacenter starts with, or "" if none has worked yet.
func (c *Chooser) Proven(datacenter string) Kind {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.datacenters[datacenter]; h != nil {
		return h.proven.Kind
	}
	return ""
}

// Attempts returns the last attempt of each route to a datacenter, in the order of preference. The result is never nil.
func (c *Chooser) Attempts(datacenter string) []Attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	attempts := []Attempt{}
	if h := c.datacenters[datacenter]; h != nil {
		attempts = append(attempts, h.attempts...)
	}
	slices.SortFunc(attempts, func(a, b Attempt) int {
		return cmp.Or(compareRoutes(Route{Kind: a.Kind}, Route{Kind: b.Kind}), cmp.Compare(a.Address, b.Address))
	})
	return attempts
}
