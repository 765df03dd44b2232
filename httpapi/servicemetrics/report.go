package servicemetrics

import (
	"cmp"
	"slices"
	"sort"
	"strings"
)

const (
	maxEdges  = 500 // on each side
	maxPoints = int(historyLength/historyStep) + 1
)

// A Report is the traffic of a service and of its edges, over the last two minutes.
type Report struct {
	Service     *Traffic // what the service's proxies received; null without data
	Upstreams   []Edge   // the busiest first
	Downstreams []Edge   // the busiest first
	Truncated   bool     // a list had more than 500 edges
}

// Rates are per second. A nil rate means that there is no data.
type Rates struct {
	Requests     *float64 // HTTP responses per second; null without data
	ClientErrors *float64 // 4xx responses per second, which include denials
	ServerErrors *float64 // 5xx responses per second
	Connections  *float64 // new connections per second, for the protocol tcp
}

// Traffic describes a service or an edge.
type Traffic struct {
	Rates
	LatencyP50 *float64 // in milliseconds; null without requests
	LatencyP99 *float64 // in milliseconds; null without requests
	History    []Point  // the last 15 minutes, oldest first; empty for an edge
}

// A Point is the rates at one time.
type Point struct {
	Time int64 // in Unix seconds
	Rates
}

// An Edge is the traffic to an upstream or from a downstream, as the caller's proxies measured it.
type Edge struct {
	Name       string
	Datacenter string // empty for a peer's service
	Peer       string
	Traffic
}

// An endpoint identifies a service.
type endpoint struct{ name, datacenter, peer string }

func (q query) report(current, history []series) Report {
	var report Report
	service := Traffic{History: points(history)}
	if len(service.History) > 0 {
		report.Service = &service
	}
	edges := map[string]map[endpoint]*Traffic{sideUpstream: {}, sideDownstream: {}}
	for _, s := range current {
		value, ok := s.Value.number()
		if !ok {
			continue
		}
		side, _ := termOf(s.Metric)
		if side == sideService {
			service.add(s.Metric, value)
			report.Service = &service
		} else if other, ok := q.otherEnd(side, s.Metric); ok {
			if edges[side][other] == nil {
				edges[side][other] = &Traffic{History: []Point{}}
			}
			edges[side][other].add(s.Metric, value)
		}
	}
	report.Upstreams, report.Downstreams = busiest(edges[sideUpstream]), busiest(edges[sideDownstream])
	report.Truncated = len(edges[sideUpstream]) > maxEdges || len(edges[sideDownstream]) > maxEdges
	return report
}

// otherEnd returns the service at the other end of a series' edge, and reports whether the edge belongs to the queried service.
func (q query) otherEnd(side string, labels map[string]string) (endpoint, bool) {
	from := endpoint{name: cmp.Or(labels["consul_source_service"], labels["source"]), datacenter: cmp.Or(labels["consul_source_datacenter"], q.agentDatacenter)}
	to := endpoint{name: cmp.Or(labels["consul_upstream_service"], labels["upstream"]), peer: labels["consul_upstream_peer"]}
	if to.peer == "" {
		to.datacenter = cmp.Or(labels["consul_upstream_datacenter"], labels["target_datacenter"], from.datacenter)
	}
	if side == sideUpstream {
		return to, from == q.service && to.name != ""
	}
	return from, side == sideDownstream && to == q.service && from.name != ""
}

// add includes a series. Quantiles cannot be merged, so a service with both kinds of proxy gets the higher one.
func (t *Traffic) add(labels map[string]string, value float64) {
	switch _, figure := termOf(labels); figure {
	case figureP50:
		t.LatencyP50 = new(max(orZero(t.LatencyP50), value))
	case figureP99:
		t.LatencyP99 = new(max(orZero(t.LatencyP99), value))
	default:
		t.addRate(labels, value)
	}
}

func (r *Rates) addRate(labels map[string]string, value float64) {
	switch _, figure := termOf(labels); figure {
	case figureConnections:
		r.Connections = new(orZero(r.Connections) + value)
	case figureResponses:
		// The built-in proxy has no series for a status that it has never sent, so any response makes all three rates known.
		r.Requests, r.ClientErrors, r.ServerErrors = new(orZero(r.Requests)+value), new(orZero(r.ClientErrors)), new(orZero(r.ServerErrors))
		status := cmp.Or(labels[envoy.statusLabel], labels[builtIn.statusLabel])
		if strings.HasPrefix(status, "4") {
			*r.ClientErrors += value
		} else if strings.HasPrefix(status, "5") {
			*r.ServerErrors += value
		}
	}
}

func points(history []series) []Point {
	all := []Point{}
	index := map[int64]int{}
	for _, s := range history {
		for _, sample := range s.Values {
			seconds, _ := sample[0].(float64)
			value, ok := sample.number()
			i, known := index[int64(seconds)]
			if !ok || (!known && len(all) == maxPoints) {
				continue
			}
			if !known {
				i = len(all)
				index[int64(seconds)] = i
				all = append(all, Point{Time: int64(seconds)})
			}
			all[i].addRate(s.Metric, value)
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Time < all[j].Time })
	return all
}

func busiest(found map[endpoint]*Traffic) []Edge {
	edges := make([]Edge, 0, len(found))
	for other, traffic := range found {
		edges = append(edges, Edge{Name: other.name, Datacenter: other.datacenter, Peer: other.peer, Traffic: *traffic})
	}
	sort.Slice(edges, func(i, j int) bool {
		a, b := &edges[i], &edges[j]
		load := cmp.Compare(orZero(b.Requests)+orZero(b.Connections), orZero(a.Requests)+orZero(a.Connections))
		return cmp.Or(load, cmp.Compare(a.Name, b.Name), cmp.Compare(a.Datacenter, b.Datacenter), cmp.Compare(a.Peer, b.Peer)) < 0
	})
	return slices.Clone(edges[:min(len(edges), maxEdges)])
}

func orZero(value *float64) float64 {
	if value == nil {
		return 0
	}
	return *value
}
