package summary

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
)

// serviceKinds are the values by which PageServices selects.
var serviceKinds = []string{"service", "in-mesh", "not-in-mesh", "imported",
	catalog.ConnectProxy, catalog.IngressGateway, catalog.TerminatingGateway, catalog.MeshGatewayKind, catalog.APIGateway}

// PageServices builds a page from the result of ServicesQuery, which it does not modify. All pages and searches thus share one
// catalog scan. kinds is comma-separated; "" selects all but sidecar proxies, whose checks count towards their services.
func PageServices(w *fairqueue.Work, all []*ListedService, kinds string, q *PageRequest) (ServicePage, error) {
	return pageServices(w, servicePager, all, kinds, q)
}

func pageServices(w *fairqueue.Work, p pager[*ListedService], all []*ListedService, kinds string, q *PageRequest) (page ServicePage, err error) {
	wanted := strings.Split(kinds, ",")
	for _, kind := range wanted {
		if kinds != "" && !slices.Contains(serviceKinds, kind) {
			return page, rpc.Errorf(rpc.Invalid, "invalid kind %q: use %s", kind, strings.Join(serviceKinds, ", "))
		}
	}
	page.AllKinds = len(all)
	var rows []*ListedService
	var instances healthTally
	for _, s := range all {
		w.Count(fairqueue.LookupCost * len(wanted))
		if slices.ContainsFunc(wanted, s.hasKind) {
			rows = append(rows, s)
			page.InstanceCount += s.InstanceCount
			instances.addInstances(s.InstanceHealth)
		}
	}
	page.Health = instances.byName()
	page.Services, page.PageCounts, err = p.page(w, rows, q)
	for i, s := range page.Services {
		page.Services[i] = new(*s)
		page.Services[i].Nodes = nil // Consul servers ignore OmitNodes
	}
	return page, err
}

func (t *healthTally) addInstances(h *InstanceHealth) {
	for health, count := range h.tally() {
		t[health] += count
	}
}

func (s *ListedService) hasKind(kind string) bool {
	switch {
	case kind == "":
		return s.Kind != catalog.ConnectProxy
	case kind == "imported":
		return s.PeerName != "" && s.hasKind("")
	case s.Kind != "":
		return s.Kind == kind
	case s.ConnectNative || s.ConnectedWithProxy || s.ConnectedWithGateway:
		return kind == "service" || kind == "in-mesh"
	}
	return kind == "service" || kind == "not-in-mesh"
}

// health returns the worst status among the instances, or among the checks if the server does not count instances.
func (s *ListedService) health() health {
	counts := healthTally{critical: s.ChecksCritical, warning: s.ChecksWarning, passing: s.ChecksPassing}
	if s.InstanceHealth != nil {
		counts = s.InstanceHealth.tally()
	}
	for h, count := range counts {
		if count > 0 {
			return health(h)
		}
	}
	return unchecked
}

var servicePager = pager[*ListedService]{
	terms: func(s *ListedService, text *searchText) {
		text.add(s.Name, s.PeerName)
		text.add(s.Tags...)
		text.add(s.ExternalSources...)
	},
	statuses: func(s *ListedService) healthSet {
		statuses, counts := s.health().set(), s.InstanceHealth.tally()
		for _, planned := range []health{maintenance, sidecarDrained} {
			if counts[planned] > 0 {
				statuses |= planned.set()
			}
		}
		return statuses
	},
	order: func(a, b *ListedService) int {
		return cmp.Or(cmp.Compare(a.health(), b.health()), compareNames(a.Name, b.Name), strings.Compare(a.PeerName, b.PeerName))
	},
	sortKeys: map[string]func(a, b *ListedService) int{
		"service":   func(a, b *ListedService) int { return compareNames(a.Name, b.Name) },
		"health":    func(a, b *ListedService) int { return cmp.Compare(a.health(), b.health()) },
		"instances": func(a, b *ListedService) int { return cmp.Compare(a.InstanceCount, b.InstanceCount) },
	},
}
