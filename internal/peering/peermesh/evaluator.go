package peermesh

import (
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

// TrustFor watches and returns what a peer learns of this cluster's identities, or nil before the CA is initialized.
func TrustFor(tx *state.Tx, datacenter, peer string) (*catalog.PeerTrust, error) {
	t := &catalog.PeerTrust{Datacenter: datacenter, LocalName: peer}
	for root := range ca.RootTable.All(tx) {
		if domain := ca.TrustDomain(root.ExternalTrustDomain); root.Active {
			t.TrustDomains = slices.Insert(slices.DeleteFunc(t.TrustDomains, func(d string) bool { return d == domain }), 0, domain)
		} else if root.ExternalTrustDomain != "" && !slices.Contains(t.TrustDomains, domain) {
			t.TrustDomains = append(t.TrustDomains, domain)
		}
		for block, rest := pem.Decode([]byte(root.RootCert)); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				t.Roots = append(t.Roots, peering.CanonicalPEM(block.Bytes))
				break // any others belong to the CAs above the root, which also sign certificates outside the mesh
			}
		}
	}
	if len(t.Roots) == 0 {
		return nil, nil
	}
	return t, peering.ValidateTrust(t)
}

// An Evaluator computes what a peer learns of the exported mesh services. It repeats only the work whose inputs have changed.
// It is not safe for concurrent use.
type Evaluator struct {
	Datacenter string
	Agents     peering.Agents

	entries  uint64 // the index of the config entries in services
	services map[string]*evaluation
}

type evaluation struct {
	service catalog.PeerService
	err     error
	targets []*targetHealth // of the default route
}

type targetHealth struct {
	query       catalog.ServiceHealth
	onlyPassing bool
	source      *list.Source[*catalog.Entry]
	index       uint64 // of healthy
	healthy     bool
}

// Services watches and returns the mesh services among names, by their lower-case names, and why others cannot be exported.
func (e *Evaluator) Services(tx *state.Tx, names []string) (services map[string]*catalog.PeerService, problems []error) {
	if index := configentry.WatchKinds(tx, append(discoverychain.Kinds(), configentry.TerminatingGateway)...); index != e.entries {
		e.entries, e.services = index, nil
	}
	each := catalog.Narrow(tx, len(names), func(tx *state.Tx) { catalog.WatchAll(tx); catalog.WatchVirtualIPs(tx) })
	services, current := make(map[string]*catalog.PeerService, len(names)), make(map[string]*evaluation, len(names))
	for _, name := range names {
		if !isMeshService(each, name) {
			continue
		}
		if current[name] = e.services[name]; current[name] == nil {
			current[name] = e.evaluate(tx.Unwatched(), name)
		}
		if err := current[name].err; err != nil {
			problems = append(problems, err)
			continue
		}
		s := current[name].service
		for _, t := range current[name].targets {
			s.Healthy = e.isHealthy(each, t, configentry.IsL7(s.Protocol)) || s.Healthy
		}
		services[strings.ToLower(name)] = &s
	}
	e.services = current
	return services, problems
}

func (e *Evaluator) evaluate(tx *state.Tx, name string) *evaluation {
	chain, err := compile(tx, name, e.Datacenter)
	if err != nil {
		return &evaluation{err: err}
	}
	result := &evaluation{service: catalog.PeerService{Service: name, Protocol: chain.Protocol}}
	for _, id := range defaultTargets(chain) {
		t := chain.Targets[id]
		if !IsLocal(t, e.Datacenter) {
			continue
		}
		health := &targetHealth{query: catalog.ServiceHealth{Service: t.Service, Connect: true, Filter: t.Subset.Filter}, onlyPassing: t.Subset.OnlyPassing}
		if health.source, err = instances().ServiceHealth().Open(&health.query); err != nil {
			return &evaluation{err: fmt.Errorf("service %q: %w", name, err)}
		}
		result.targets = append(result.targets, health)
		if !configentry.IsL7(chain.Protocol) && !slices.Contains(result.service.Targets, t.Service) {
			result.service.Targets = append(result.service.Targets, t.Service)
		}
	}
	result.err = peering.ValidateService(&result.service)
	return result
}

func instances() *catalog.Service { return &catalog.Service{Gateways: configentry.Gateways{}} }

// defaultTargets lists the targets that can get a request which matches no route.
func defaultTargets(chain *discoverychain.Chain) []string {
	nodes := []*discoverychain.Node{chain.Nodes[chain.StartNode]}
	if routes := nodes[0].Routes; len(routes) > 0 {
		i := slices.IndexFunc(routes, func(r *discoverychain.Route) bool { return matchesAll(r.Definition) })
		nodes[0] = chain.Nodes[routes[i].NextNode] // the last one always matches
	}
	for _, split := range nodes[0].Splits {
		if split.Weight > 0 {
			nodes = append(nodes, chain.Nodes[split.NextNode])
		}
	}
	ids := map[string]bool{}
	for _, n := range nodes {
		if n.Resolver != nil {
			for _, id := range append([]string{n.Resolver.Target}, configentry.OrZero(n.Resolver.Failover).Targets...) {
				ids[id] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

func matchesAll(r *configentry.Route) bool {
	m := configentry.OrZero(configentry.OrZero(r.Match).HTTP)
	return len(m.Header)+len(m.QueryParam)+len(m.Methods) == 0 && m.PathExact+m.PathRegex == "" && (m.PathPrefix == "" || m.PathPrefix == "/")
}

func (e *Evaluator) isHealthy(tx *state.Tx, t *targetHealth, http bool) bool {
	if index := t.source.Index(tx, nil, 0); index != t.index {
		found, _, err := instances().Instances(tx.Unwatched(), acl.AllowAll(), &t.query)
		t.index, t.healthy = index, err == nil && slices.ContainsFunc(found.Rows, func(entry *catalog.Entry) bool {
			status := peering.OverallStatus(entry)
			return e.Agents.Accept(entry, http) && status != catalog.Critical && (status != catalog.Warning || !t.onlyPassing)
		})
	}
	return t.healthy
}
