package discoverychain

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

const (
	defaultName = "default" // the only namespace and partition
	wildcard    = "*"
)

// defaultConnectTimeout is how long proxies try to connect where no entry says it.
const defaultConnectTimeout = catalog.Duration(5 * time.Second)

// Entries that lead to each other can describe a chain far larger than themselves, and whoever may write services may write
// them. So all is counted in bytes against one bound: entries that are read, steps on the way, headers that are copied, and
// the nodes and targets that come of it.
const (
	MaxSize   = 4 << 20
	stepSize  = 400 // of each route, split, redirect and target of a failover, besides the names in it
	placeSize = 100 // of each target of a failover, before anybody goes there
)

// A compiler makes the chain of one service. Requests pass its router, splitters and then resolvers; a redirect of a
// resolver leads to other resolvers, never back to a splitter.
type compiler struct {
	entries     *configentry.Lookup
	ask         Request
	trustDomain string
	protocol    string          // of the service, whatever is asked for
	layered     bool            // routers and splitters count
	size        int             // in bytes, but for entries that were read
	within      map[string]bool // services whose splitters are being flattened
	chain       *Chain
}

// compile makes the chain of a service. An error says what keeps the entries from being one.
func Compile(entries *configentry.Lookup, ask Request, trustDomain string) (*Chain, error) {
	c := &compiler{entries: entries, ask: ask, trustDomain: trustDomain, protocol: entries.Protocol(ask.Service), within: map[string]bool{}}
	c.layered = configentry.IsL7(c.protocol) && (ask.Protocol == "" || configentry.IsL7(ask.Protocol))
	c.chain = &Chain{ServiceName: ask.Service, Namespace: defaultName, Partition: defaultName, Datacenter: ask.Datacenter,
		Protocol: cmp.Or(ask.Protocol, c.protocol), Default: true, Nodes: map[string]*Node{}, Targets: map[string]*Target{}}
	if d := c.entries.ServiceDefaults(ask.Service); d != nil {
		c.chain.ServiceMeta = d.Meta
	}
	if !configentry.IsL7(c.protocol) && (entries.Has(configentry.ServiceRouter, ask.Service) || entries.Has(configentry.ServiceSplitter, ask.Service)) {
		return nil, errorf("discovery chain %q uses a protocol %q that does not permit advanced routing or splitting behavior", ask.Service, c.protocol)
	}
	var err error
	if c.chain.StartNode, err = c.start(); err != nil {
		return nil, err
	}
	return c.chain, c.customize()
}

// count notes that the chain has become larger, and refuses what is too much.
func (c *compiler) count(size int) error {
	c.size += size
	if c.size+c.entries.BytesRead() > MaxSize {
		return errorf("discovery chain %q is too large: its routes, splits, redirects and failover targets, with all they say, come to more than %d MB",
			c.ask.Service, MaxSize>>20)
	}
	return nil
}

// step counts a step on the way to a service.
func (c *compiler) step(names ...string) error {
	size := stepSize
	for _, n := range names {
		size += len(n)
	}
	return c.count(size)
}

// sizeOf is how much something takes in the answer.
func sizeOf(part any) int {
	text, _ := json.Marshal(part) // it was read from JSON
	return len(text)
}

// stationName is the name of a service's router or splitter.
func stationName(service string) string { return service + "." + defaultName + "." + defaultName }

// add adds a node, and gives its key.
func (c *compiler) add(n *Node) (string, error) {
	key := n.Type + ":" + n.Name
	c.chain.Nodes[key] = n
	return key, c.count(sizeOf(n))
}

// start makes all nodes, and gives the key of the first one.
func (c *compiler) start() (string, error) {
	service := c.ask.Service
	router := c.entries.ServiceRouter(service)
	if router == nil || !c.layered {
		return c.split(service, "")
	}
	c.chain.Default = false
	n := &Node{Type: routerNode, Name: stationName(service)}
	rest := configentry.Route{Match: &configentry.RouteMatch{HTTP: &configentry.HTTPMatch{PathPrefix: "/"}},
		Destination: &configentry.RouteDestination{Service: service, Namespace: defaultName, Partition: defaultName}}
	for _, route := range append(slices.Clone(router.Routes), rest) {
		to, subset := service, ""
		if d := route.Destination; d != nil {
			to, subset = cmp.Or(d.Service, service), d.ServiceSubset
		}
		if err := c.step(to, subset); err != nil {
			return "", err
		}
		next, err := c.split(to, subset)
		if err != nil {
			return "", err
		}
		n.Routes = append(n.Routes, &Route{Definition: &route, NextNode: next})
	}
	return c.add(n)
}

// split goes on at a service's splitter, or at its resolver if it has none or a subset is asked for.
func (c *compiler) split(service, subset string) (string, error) {
	splitter := c.splitter(service, subset)
	if splitter == nil {
		return c.resolve(c.place(service, subset))
	}
	n := &Node{Type: splitterNode, Name: stationName(service)}
	if key := n.Type + ":" + n.Name; c.chain.Nodes[key] != nil {
		return key, nil
	}
	splits, err := c.flatten(service, splitter, nil)
	if err != nil {
		return "", err
	}
	n.Splits = splits
	for _, s := range splits {
		if b := c.chain.Nodes[s.NextNode].LoadBalancer; isHashBased(b) {
			n.LoadBalancer = b
			break
		}
	}
	return c.add(n)
}

// splitter is the one that shares out what goes to a service, nil if there is none.
func (c *compiler) splitter(service, subset string) *configentry.Splitter {
	if subset != "" || !c.layered {
		return nil
	}
	return c.entries.ServiceSplitter(service)
}

// flatten lists where a splitter's shares go in the end, past splitters on their way; path is those that have led here.
func (c *compiler) flatten(service string, splitter *configentry.Splitter, path []string) ([]*Split, error) {
	here := strings.ToLower(service)
	path = append(path, here)
	if c.within[here] {
		return nil, errorf("detected circular splits: [%s]", strings.Join(path, " -> "))
	}
	c.within[here] = true
	defer delete(c.within, here)
	c.chain.Default = false
	var all []*Split
	for _, split := range splitter.Splits {
		to := cmp.Or(split.Service, service)
		if err := c.step(to, split.ServiceSubset); err != nil {
			return nil, err
		}
		if next := c.splitter(to, split.ServiceSubset); next != nil && !strings.EqualFold(to, service) {
			inner, err := c.flatten(to, next, path)
			if err != nil {
				return nil, err
			}
			if inner, err = c.share(&split, inner); err != nil {
				return nil, err
			}
			all = append(all, inner...)
			continue
		}
		next, err := c.resolve(c.place(to, split.ServiceSubset))
		if err != nil {
			return nil, err
		}
		all = append(all, &Split{Definition: &split, Weight: split.Weight, NextNode: next})
	}
	return all, nil
}

// share is what splits are that share out what another one lets through. Weights are counted in hundredths of a percent, and
// add up to that of the outer one.
func (c *compiler) share(outer *configentry.Split, inner []*Split) ([]*Split, error) {
	size := sizeOf(outer)
	weigh := func(hundredths float64) float64 {
		return math.Round(hundredths * math.Round(float64(outer.Weight)*100) / 10_000)
	}
	var all []*Split
	sum := 0.0 // of the inner weights
	for _, s := range inner {
		if err := c.count(size + sizeOf(s)); err != nil {
			return nil, err
		}
		d := *s.Definition
		d.RequestHeaders = mergeHeaders(outer.RequestHeaders, d.RequestHeaders)
		d.ResponseHeaders = mergeHeaders(d.ResponseHeaders, outer.ResponseHeaders)
		before := weigh(sum)
		sum += math.Round(float64(s.Weight) * 100)
		all = append(all, &Split{Definition: &d, Weight: float32((weigh(sum) - before) / 100), NextNode: s.NextNode})
	}
	return all, nil
}

// hashes tells whether what a request says decides who answers it.
func isHashBased(l *configentry.LoadBalancer) bool {
	return l != nil && (l.Policy == "ring_hash" || l.Policy == "maglev")
}

// resolve makes the node for a place, and gives its key.
func (c *compiler) resolve(at place) (string, error) {
	at, r, err := c.follow(at)
	if err != nil {
		return "", err
	}
	key := resolverNode + ":" + at.id()
	if c.chain.Nodes[key] != nil {
		return key, nil
	}
	target, err := c.target(at, r)
	if err != nil {
		return "", err
	}
	n := &Node{Type: resolverNode, Name: at.id(), Resolver: &Resolver{Default: r == nil, Target: target}}
	connect, request := c.timeouts(r)
	n.Resolver.ConnectTimeout, n.Resolver.RequestTimeout = connect, configentry.Nanoseconds(request)
	if r != nil {
		n.LoadBalancer = r.LoadBalancer
		if n.Resolver.Failover, err = c.failover(at, r); err != nil {
			return "", err
		}
	}
	return c.add(n)
}

// timeouts are those of a resolver, or else of the one for all services.
func (c *compiler) timeouts(r *configentry.Resolver) (connect, request catalog.Duration) {
	if r != nil {
		connect, request = r.ConnectTimeout, r.RequestTimeout
	}
	if all := c.entries.ServiceResolver(wildcard); all != nil {
		connect, request = cmp.Or(connect, all.ConnectTimeout), cmp.Or(request, all.RequestTimeout)
	}
	return cmp.Or(connect, defaultConnectTimeout), request
}

// failover lists where requests to a place go while nobody there is healthy; nil if nowhere.
func (c *compiler) failover(at place, r *configentry.Resolver) (*Failover, error) {
	f, ok := r.Failover[at.subset]
	if !ok {
		f = r.Failover[wildcard]
	}
	if err := c.count(placeSize * (len(f.Targets) + len(f.Datacenters))); err != nil {
		return nil, err
	}
	var to []place
	for _, t := range f.Targets {
		to = append(to, at.towards(t.Service, t.ServiceSubset, t.Datacenter, t.Peer))
	}
	for _, dc := range f.Datacenters {
		to = append(to, at.towards(f.Service, f.ServiceSubset, dc, ""))
	}
	if len(to) == 0 && (f.Service != "" || f.ServiceSubset != "") {
		to = append(to, at.towards(f.Service, f.ServiceSubset, "", ""))
	}
	var targets []string
	seen := map[string]bool{at.id(): true}
	for _, next := range to {
		next, resolver, err := c.follow(next)
		if err != nil {
			return nil, err
		}
		id, err := c.target(next, resolver)
		if err != nil {
			return nil, err
		}
		if !seen[id] {
			seen[id] = true
			targets = append(targets, id)
		}
	}
	if len(targets) == 0 {
		return nil, nil
	}
	if all := c.entries.ProxyDefaults(); f.Policy == nil && all != nil {
		f.Policy = all.FailoverPolicy
	}
	return &Failover{Targets: targets, Policy: f.Policy}, nil
}

// then makes both changes, first h and then the later ones.
func mergeHeaders(h, later *configentry.HeaderChanges) *configentry.HeaderChanges {
	if h == nil || later == nil {
		return cmp.Or(h, later)
	}
	return &configentry.HeaderChanges{Add: merged(h.Add, later.Add), Set: merged(h.Set, later.Set), Remove: slices.Concat(h.Remove, later.Remove)}
}

func merged(headers, later map[string]string) map[string]string {
	all := maps.Clone(headers)
	if all == nil {
		return later
	}
	maps.Copy(all, later)
	return all
}

// errorf returns an error that the HTTP API reports with status 500, as Consul does.
func errorf(format string, args ...any) error { return rpc.Errorf(rpc.Internal, format, args...) }
