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

// defaultConnectTimeout applies when no entry sets ConnectTimeout.
const defaultConnectTimeout = catalog.Duration(5 * time.Second)

// MaxSize is the byte budget of one compilation. Any token with service:write can create small entries that expand into a
// huge chain, so entries read, traversal steps, copied headers, nodes and targets all count against it.
const (
	MaxSize      = 4 << 20
	stepSize     = 400 // cost of a route, split, redirect or failover step, excluding names
	failoverSize = 100 // cost of listing a failover target
)

// A compiler builds the chain of one service. Requests pass through its router, splitters and then resolvers. A redirect
// leads only to other resolvers, never back to a splitter.
type compiler struct {
	entries     *configentry.Lookup
	req         Request
	trustDomain string
	protocol    string            // the service's protocol, ignoring overrides
	l7          bool              // routers and splitters apply
	size        int               // bytes charged, excluding entries read
	flattening  map[string]bool   // services whose splitters are being flattened
	idOwners    map[string]string // the first service that used each target ID
	chain       *Chain
}

// Compile builds the discovery chain of a service. It fails if the entries are inconsistent or exceed MaxSize.
func Compile(entries *configentry.Lookup, req Request, trustDomain string) (*Chain, error) {
	c := &compiler{entries: entries, req: req, trustDomain: trustDomain, protocol: entries.Protocol(req.Service), flattening: map[string]bool{}}
	c.idOwners = map[string]string{}
	c.l7 = configentry.IsL7(c.protocol) && (req.Protocol == "" || configentry.IsL7(req.Protocol))
	c.chain = &Chain{ServiceName: req.Service, Namespace: defaultName, Partition: defaultName, Datacenter: req.Datacenter,
		Protocol: cmp.Or(req.Protocol, c.protocol), Default: true, Nodes: map[string]*Node{}, Targets: map[string]*Target{}}
	c.chain.EnvoyExtensions = entries.EnvoyExtensions(req.Service)
	if d := c.entries.ServiceDefaults(req.Service); d != nil {
		c.chain.ServiceMeta = d.Meta
	}
	if !configentry.IsL7(c.protocol) && (entries.Has(configentry.ServiceRouter, req.Service) || entries.Has(configentry.ServiceSplitter, req.Service)) {
		return nil, errorf("discovery chain %q uses a protocol %q that does not permit advanced routing or splitting behavior", req.Service, c.protocol)
	}
	var err error
	if c.chain.StartNode, err = c.start(); err != nil {
		return nil, err
	}
	return c.chain, c.customize()
}

// charge adds size to the bytes used and fails above MaxSize.
func (c *compiler) charge(size int) error {
	c.size += size
	if c.size+c.entries.BytesRead() > MaxSize {
		return errorf("discovery chain %q is too large: its routes, splits, redirects and failover targets exceed %d MB",
			c.req.Service, MaxSize>>20)
	}
	return nil
}

// step charges for one traversal step.
func (c *compiler) step(names ...string) error {
	size := stepSize
	for _, n := range names {
		size += len(n)
	}
	return c.charge(size)
}

// sizeOf returns the JSON size of part.
func sizeOf(part any) int {
	text, _ := json.Marshal(part) // cannot fail: decoded from JSON
	return len(text)
}

// nodeName returns the name of a service's router or splitter node.
func nodeName(service string) string { return service + "." + defaultName + "." + defaultName }

// add adds a node and returns its key.
func (c *compiler) add(n *Node) (string, error) {
	key := n.Type + ":" + n.Name
	c.chain.Nodes[key] = n
	return key, c.charge(sizeOf(n))
}

// start builds all nodes and returns the key of the first.
func (c *compiler) start() (string, error) {
	service := c.req.Service
	router := c.entries.ServiceRouter(service)
	if router == nil || !c.l7 {
		return c.split(service, "")
	}
	c.chain.Default = false
	n := &Node{Type: routerNode, Name: nodeName(service)}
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

// split builds a service's splitter node, or its resolver node if it has no splitter or a subset is requested.
func (c *compiler) split(service, subset string) (string, error) {
	splitter := c.splitter(service, subset)
	if splitter == nil {
		return c.resolve(c.localTarget(service, subset))
	}
	n := &Node{Type: splitterNode, Name: nodeName(service)}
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

// splitter returns the applicable splitter entry, or nil.
func (c *compiler) splitter(service, subset string) *configentry.Splitter {
	if subset != "" || !c.l7 {
		return nil
	}
	return c.entries.ServiceSplitter(service)
}

// flatten expands nested splitters into splits that point at resolvers. path lists the enclosing splitters, for cycle
// errors.
func (c *compiler) flatten(service string, splitter *configentry.Splitter, path []string) ([]*Split, error) {
	key := strings.ToLower(service)
	path = append(path, key)
	if c.flattening[key] {
		return nil, errorf("detected circular splits: [%s]", strings.Join(path, " -> "))
	}
	c.flattening[key] = true
	defer delete(c.flattening, key)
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
			if inner, err = c.scale(&split, inner); err != nil {
				return nil, err
			}
			all = append(all, inner...)
			continue
		}
		next, err := c.resolve(c.localTarget(to, split.ServiceSubset))
		if err != nil {
			return nil, err
		}
		all = append(all, &Split{Definition: &split, Weight: split.Weight, NextNode: next})
	}
	return all, nil
}

// scale applies an outer split to nested splits. Weights are rounded to hundredths of a percent and sum to the outer
// weight.
func (c *compiler) scale(outer *configentry.Split, inner []*Split) ([]*Split, error) {
	size := sizeOf(outer)
	weigh := func(hundredths float64) float64 {
		return math.Round(hundredths * math.Round(float64(outer.Weight)*100) / 10_000)
	}
	var all []*Split
	sum := 0.0 // of the inner weights
	for _, s := range inner {
		if err := c.charge(size + sizeOf(s)); err != nil {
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

// isHashBased reports whether the load balancer picks instances by hashing requests.
func isHashBased(l *configentry.LoadBalancer) bool {
	return l != nil && (l.Policy == "ring_hash" || l.Policy == "maglev")
}

// resolve builds the resolver node for a target and returns its key.
func (c *compiler) resolve(at targetKey) (string, error) {
	at, r, err := c.follow(at)
	if err != nil {
		return "", err
	}
	key := resolverNode + ":" + c.targetID(at)
	if c.chain.Nodes[key] != nil {
		return key, nil
	}
	target, err := c.target(at, r)
	if err != nil {
		return "", err
	}
	n := &Node{Type: resolverNode, Name: c.targetID(at), Resolver: &Resolver{Default: isDefault(r), Target: target}}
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

// isDefault reports whether a resolver entry is missing or sets nothing but Meta.
func isDefault(r *configentry.Resolver) bool {
	return r == nil || r.DefaultSubset == "" && len(r.Subsets) == 0 && r.Redirect == nil && len(r.Failover) == 0 &&
		r.ConnectTimeout == 0 && r.RequestTimeout == 0 && r.PrioritizeByLocality == nil && r.LoadBalancer == nil
}

// timeouts returns the resolver's timeouts, falling back to the wildcard resolver.
func (c *compiler) timeouts(r *configentry.Resolver) (connect, request catalog.Duration) {
	if r != nil {
		connect, request = r.ConnectTimeout, r.RequestTimeout
	}
	if all := c.entries.ServiceResolver(wildcard); all != nil {
		connect, request = cmp.Or(connect, all.ConnectTimeout), cmp.Or(request, all.RequestTimeout)
	}
	return cmp.Or(connect, defaultConnectTimeout), request
}

// failover returns the failover targets for at, or nil if there are none.
func (c *compiler) failover(at targetKey, r *configentry.Resolver) (*Failover, error) {
	f, ok := r.Failover[at.subset]
	if !ok {
		f = r.Failover[wildcard]
	}
	if err := c.charge(failoverSize * (len(f.Targets) + len(f.Datacenters))); err != nil {
		return nil, err
	}
	var to []targetKey
	for _, t := range f.Targets {
		to = append(to, at.redirect(t.Service, t.ServiceSubset, t.Datacenter, t.Peer))
	}
	for _, dc := range f.Datacenters {
		to = append(to, at.redirect(f.Service, f.ServiceSubset, dc, ""))
	}
	if len(to) == 0 && (f.Service != "" || f.ServiceSubset != "") {
		to = append(to, at.redirect(f.Service, f.ServiceSubset, "", ""))
	}
	var targets []string
	seen := map[string]bool{c.targetID(at): true}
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

// mergeHeaders combines two header modifiers. The override takes precedence.
func mergeHeaders(h, override *configentry.HeaderChanges) *configentry.HeaderChanges {
	if h == nil || override == nil {
		return cmp.Or(h, override)
	}
	return &configentry.HeaderChanges{Add: merged(h.Add, override.Add), Set: merged(h.Set, override.Set), Remove: slices.Concat(h.Remove, override.Remove)}
}

func merged(headers, override map[string]string) map[string]string {
	all := maps.Clone(headers)
	if all == nil {
		return override
	}
	maps.Copy(all, override)
	return all
}

// errorf returns an error that the HTTP API reports with status 500, as Consul does.
func errorf(format string, args ...any) error { return rpc.Errorf(rpc.Internal, format, args...) }
