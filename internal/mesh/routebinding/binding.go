package routebinding

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// A result is the content that an entry should have. Nil content deletes the entry.
type result struct {
	kind, name string
	content    configentry.Content
}

// bind computes the status of every gateway and route, and every bound-api-gateway entry.
func bind(tx *state.Tx, now time.Time) (results []result) {
	lookup := configentry.NewLookup(tx)
	var gateways []*gateway
	byName := map[string]*gateway{}
	for name, spec := range entries[*configentry.Gateway](tx, configentry.APIGateway) {
		g := newGateway(name, spec)
		gateways, byName[strings.ToLower(name)] = append(gateways, g), g
	}
	for _, r := range routes(tx) {
		setConditions(r.status, r.bind(lookup, byName), now)
		results = append(results, r.result)
	}
	for _, g := range gateways {
		setConditions(&g.spec.Status, g.resolve(lookup), now)
		results = append(results, result{configentry.BoundAPIGateway, g.name, g.bound}, result{configentry.APIGateway, g.name, g.spec})
	}
	for name := range entries[*configentry.BoundGateway](tx, configentry.BoundAPIGateway) {
		if byName[strings.ToLower(name)] == nil {
			results = append(results, result{kind: configentry.BoundAPIGateway, name: name})
		}
	}
	return results
}

// entries yields the name and a private copy of each decodable entry of a kind.
func entries[T configentry.Content](tx *state.Tx, kind string) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for e := range configentry.Entries.Prefix(tx, "id", state.Key(kind)) {
			if c, err := e.Content(); err == nil && !yield(e.Name, c.(T)) {
				return
			}
		}
	}
}

// A route holds the fields that http-route and tcp-route have in common.
type route struct {
	result
	protocol  string
	parents   []configentry.Reference
	hostnames []string
	services  []string
	status    *configentry.Status // points into content
}

func routes(tx *state.Tx) (all []route) {
	for name, r := range entries[*configentry.HTTPRoutes](tx, configentry.HTTPRoute) {
		all = append(all, route{result{configentry.HTTPRoute, name, r}, "http", r.Parents, r.Hostnames, r.ServiceNames(), &r.Status})
	}
	for name, r := range entries[*configentry.TCPRoutes](tx, configentry.TCPRoute) {
		all = append(all, route{result{configentry.TCPRoute, name, r}, "tcp", r.Parents, nil, r.ServiceNames(), &r.Status})
	}
	return all
}

// bind attaches the route to its parents and returns its conditions.
func (r *route) bind(lookup *configentry.Lookup, gateways map[string]*gateway) []configentry.Condition {
	validity := r.validate(lookup)
	conditions := []configentry.Condition{validity.about(configentry.Reference{})}
	for _, parent := range r.parents {
		c := routeBound
		switch g := gateways[strings.ToLower(parent.Name)]; {
		case g == nil:
			c = gatewayNotFound
		case validity != routeAccepted:
			c = failedToBind.withMessage("failed to bind route to gateway %s: route has not been accepted", g.name)
		default:
			if err := g.attach(r, parent.SectionName); err != nil {
				c = failedToBind.withMessage("failed to bind route %s to gateway %s: %v", r.name, g.name, err)
			}
		}
		conditions = append(conditions, c.about(parent))
	}
	return conditions
}

func (r *route) validate(lookup *configentry.Lookup) condition {
	if len(r.services) == 0 {
		return noUpstreams
	}
	for _, service := range r.services {
		if p := lookup.Protocol(service); configentry.IsL7(p) != configentry.IsL7(r.protocol) {
			return invalidChain.withMessage("route protocol %q does not match protocol %q of service %q", r.protocol, p, service)
		}
	}
	return routeAccepted
}

type gateway struct {
	name  string
	spec  *configentry.Gateway
	bound *configentry.BoundGateway // has the listeners of spec, in the same order
}

func newGateway(name string, spec *configentry.Gateway) *gateway {
	bound := &configentry.BoundGateway{Services: map[string]any{}, Meta: spec.Meta}
	for _, l := range spec.Listeners {
		bound.Listeners = append(bound.Listeners, configentry.BoundListener{Name: l.Name})
	}
	return &gateway{name, spec, bound}
}

// attach adds a route to the named listener, or without a name to every compatible listener.
func (g *gateway) attach(r *route, section string) error {
	ref := configentry.Reference{Kind: r.kind, Name: r.name}
	attached, failure := false, fmt.Errorf("no listener is named %q", section)
	for i, l := range g.spec.Listeners {
		switch {
		case section != "" && section != l.Name:
		case l.Protocol != r.protocol:
			failure = fmt.Errorf("listener %q has protocol %q", l.Name, l.Protocol)
		case len(Hostnames(l.Hostname, r.hostnames)) == 0:
			failure = fmt.Errorf("no hostname of the route matches %q of listener %q", l.Hostname, l.Name)
		default:
			attached = true
			g.bound.Listeners[i].Routes = AppendUnique(g.bound.Listeners[i].Routes, ref)
		}
	}
	if !attached {
		return failure
	}
	for _, service := range r.services {
		refs, _ := g.bound.Services[service].([]configentry.Reference)
		g.bound.Services[service] = AppendUnique(refs, ref)
	}
	return nil
}

// resolve binds the certificates and returns the gateway's conditions. Call it after all routes are attached.
func (g *gateway) resolve(lookup *configentry.Lookup) (conditions []configentry.Condition) {
	validity := gatewayAccepted
	for i, l := range g.spec.Listeners {
		bound, refs, conflict := &g.bound.Listeners[i], resolvedRefs, noConflict
		for _, c := range l.TLS.Certificates {
			if c.Kind = cmp.Or(c.Kind, configentry.InlineCertificate); lookup.Has(c.Kind, c.Name) {
				bound.Certificates = append(bound.Certificates, c)
			} else {
				validity, refs = invalidCertificates, invalidCertificateRef.withMessage("certificate %q not found", c.Name)
			}
		}
		if l.Protocol == "tcp" && len(bound.Routes) > 1 {
			conflict = routeConflict
		}
		ref := configentry.Reference{Kind: configentry.APIGateway, Name: g.name, SectionName: l.Name}
		conditions = append(conditions, conflict.about(ref), refs.about(ref))
	}
	return append(conditions, validity.about(configentry.Reference{}))
}

// Hostnames returns the hostnames that match both a listener and a route, in lower case. Either may leave them unset to
// match all; if both do, the result is "*".
func Hostnames(listener string, route []string) (common []string) {
	listener = strings.ToLower(cmp.Or(listener, "*"))
	if len(route) == 0 {
		return []string{listener}
	}
	for _, host := range route {
		switch host = strings.ToLower(host); {
		case covers(listener, host):
			common = AppendUnique(common, host)
		case covers(host, listener):
			common = AppendUnique(common, listener)
		}
	}
	return common
}

func covers(pattern, host string) bool {
	suffix, wildcard := strings.CutPrefix(pattern, "*")
	return pattern == host || wildcard && strings.HasSuffix(host, suffix)
}

// AppendUnique appends v unless the list contains it.
func AppendUnique[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}
