package configentry

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/state"
)

// Gateways implements catalog.Gateways from the ingress-gateway and terminating-gateway entries.
type Gateways struct{}

// ServicesOf implements catalog.Gateways.
func (Gateways) ServicesOf(tx *state.Tx, gateway string) ([]*catalog.GatewayService, uint64) {
	q := newGatewayQuery(tx, IngressGateway, TerminatingGateway)
	rows := append(q.ingressServices(gateway), q.terminatingServices(gateway)...)
	slices.SortStableFunc(rows, func(a, b *catalog.GatewayService) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Service.Name), strings.ToLower(b.Service.Name)), cmp.Compare(a.Port, b.Port))
	})
	return rows, q.index
}

// GatewaysFor implements catalog.Gateways.
func (Gateways) GatewaysFor(tx *state.Tx, kind, service string) ([]string, uint64) {
	q := newGatewayQuery(tx, kind)
	names := gatewaysNaming(q.tx, kind, service)
	for _, gateway := range gatewaysNaming(q.tx, kind, wildcard) {
		if kind == IngressGateway && q.ingressWildcardCovers(gateway, service) || kind == TerminatingGateway && q.terminatingWildcardCovers(service) {
			names = append(names, gateway)
		}
	}
	return slices.Sorted(slices.Values(lowerUnique(names))), q.index
}

// Linked implements catalog.Gateways.
func (Gateways) Linked(tx *state.Tx, gateway string) ([]string, uint64) {
	q := newGatewayQuery(tx, TerminatingGateway)
	if e := q.find(TerminatingGateway, gateway); e != nil {
		return e.virtualServices(CommandVersion), q.index
	}
	return nil, q.index
}

// TerminatingServices watches and returns the services of all terminating gateways.
func TerminatingServices(tx *state.Tx) (rows []*catalog.GatewayService, index uint64) {
	q := newGatewayQuery(tx, TerminatingGateway)
	for _, gateway := range NewLookup(tx).Names(TerminatingGateway) {
		rows = append(rows, q.terminatingServices(gateway)...)
	}
	return rows, q.index
}

// gatewaysNaming lists the gateways of a kind whose entry contains exactly this service name, ignoring case.
func gatewaysNaming(tx *state.Tx, kind, service string) (names []string) {
	for e := range Entries.Prefix(tx, "mentions", state.Key(strings.ToLower(service), kind)) {
		if e.Kind == kind {
			names = append(names, e.Name)
		}
	}
	return names
}

// A gatewayQuery maps gateways to services. It watches what it reads and tracks the index for blocking queries.
type gatewayQuery struct {
	*entryView
	index     uint64
	presences int // number of services looked up so far
}

func newGatewayQuery(tx *state.Tx, kinds ...string) *gatewayQuery {
	q := &gatewayQuery{entryView: &entryView{tx: tx}}
	q.dependOn(kinds...)
	return q
}

// dependOn raises the index to the last change of these kinds.
func (q *gatewayQuery) dependOn(kinds ...string) {
	q.index = max(q.index, KindsIndex(q.tx, kinds...))
}

func (q *gatewayQuery) presence(service string) catalog.Presence {
	q.presences++
	p, index := catalog.PresenceOf(catalog.Narrow(q.tx, q.presences, catalog.WatchPresence), service)
	q.index = max(q.index, index)
	return p
}

func (q *gatewayQuery) names(list func(*state.Tx) ([]string, uint64)) []string {
	names, index := list(q.tx)
	q.index = max(q.index, index)
	return names
}

func (q *gatewayQuery) isDestination(service string) bool {
	q.dependOn(ServiceDefaults)
	d := content[ServiceSettings](q.entryView, ServiceDefaults, service)
	return d != nil && d.Destination != nil
}

func (q *gatewayQuery) hasProtocol(service, protocol string) bool {
	q.dependOn(ServiceDefaults, ProxyDefaults)
	return q.protocol(service) == protocol
}

// ingressWildcardCovers reports whether the service is in the mesh and has the protocol of a wildcard listener.
func (q *gatewayQuery) ingressWildcardCovers(gateway, service string) bool {
	g := content[Ingress](q.entryView, IngressGateway, gateway)
	return g != nil && q.presence(service).Mesh && slices.ContainsFunc(g.Listeners, func(l Listener) bool {
		return l.lists(wildcard) && q.hasProtocol(service, l.Protocol)
	})
}

func (q *gatewayQuery) terminatingWildcardCovers(service string) bool {
	return q.presence(service).Plain || q.isDestination(service)
}

func (l *Listener) lists(service string) bool {
	return slices.ContainsFunc(l.Services, func(s IngressService) bool { return strings.EqualFold(s.Name, service) })
}

func (q *gatewayQuery) ingressServices(gateway string) (rows []*catalog.GatewayService) {
	e := q.find(IngressGateway, gateway)
	g, ok := q.read(e).(*Ingress)
	if !ok {
		return nil
	}
	for _, l := range g.Listeners {
		for _, s := range l.Services {
			names := []string{s.Name}
			if s.Name == wildcard {
				names = slices.DeleteFunc(q.names(catalog.MeshServiceNames), func(name string) bool {
					return l.lists(name) || !q.hasProtocol(name, l.Protocol)
				})
			}
			for _, name := range names {
				row := e.gatewayService(name, s.Name == wildcard)
				row.Port, row.Protocol, row.Hosts = l.Port, l.Protocol, s.Hosts
				rows = append(rows, row)
			}
		}
	}
	return rows
}

func (q *gatewayQuery) terminatingServices(gateway string) (rows []*catalog.GatewayService) {
	e := q.find(TerminatingGateway, gateway)
	g, ok := q.read(e).(*Terminating)
	if !ok {
		return nil
	}
	for _, s := range g.Services {
		names := []string{s.Name}
		if s.Name == wildcard {
			names = q.expandTerminatingWildcard(e)
		}
		for _, name := range names {
			row := e.gatewayService(name, s.Name == wildcard)
			row.CAFile, row.CertFile, row.KeyFile, row.SNI = s.CAFile, s.CertFile, s.KeyFile, s.SNI
			row.AutoHostRewrite = !s.DisableAutoHostRewrite
			switch {
			case q.presence(name).Registered:
				row.ServiceKind = "service"
			case q.isDestination(name):
				row.ServiceKind = "destination"
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// expandTerminatingWildcard lists the services and destinations that the wildcard covers and the entry does not name.
func (q *gatewayQuery) expandTerminatingWildcard(e *Entry) (names []string) {
	candidates := append(q.names(catalog.ServiceNames), ExternalDestinations(q.tx)...)
	q.dependOn(ServiceDefaults)
	seen := map[string]bool{}
	for _, name := range e.Mentions {
		seen[name] = true
	}
	for _, name := range candidates {
		if folded := strings.ToLower(name); !seen[folded] && q.terminatingWildcardCovers(name) {
			seen[folded] = true
			names = append(names, name)
		}
	}
	return names
}

func (e *Entry) gatewayService(service string, fromWildcard bool) *catalog.GatewayService {
	row := &catalog.GatewayService{GatewayKind: e.Kind, FromWildcard: fromWildcard, CreateIndex: e.CreateIndex, ModifyIndex: e.ModifyIndex}
	row.Gateway.Name, row.Service.Name = e.Name, service
	return row
}
