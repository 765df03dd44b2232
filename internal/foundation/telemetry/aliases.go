package telemetry

import (
	"slices"
	"strings"
)

// httpTimer times HTTP requests. Its path label ends in an underscore for a prefix route, as in Consul: "v1_kv_".
const httpTimer = "api.http"

// aliasLabels returns the labels of a series' alias, if it has one. statsd and statsite make label values part of the name, and
// dashboards written for Lictor use these shorter names, so they are sent along with Consul's.
func aliasLabels(id seriesID) ([]Label, bool) {
	var omit string
	switch name := id.name; {
	case name == httpTimer:
		labels := shortPath(id.labels)
		return labels, !slices.Equal(labels, id.labels)
	case name == "fsm.kvs", name == "fsm.session":
		omit = "op"
	case name == "dns.domain_query", name == "dns.ptr_query":
		omit = "node"
	case name == "version":
		omit = "pre_release"
	case strings.HasPrefix(name, "memberlist."), strings.HasPrefix(name, "serf."):
		omit = "network"
	default:
		return nil, false
	}
	labels := slices.DeleteFunc(slices.Clone(id.labels), func(l Label) bool { return l.Name == omit })
	return labels, len(labels) < len(id.labels)
}

// shortPath returns labels without the final underscore of the path.
func shortPath(labels []Label) []Label {
	labels = slices.Clone(labels)
	for i, l := range labels {
		if l.Name == "path" {
			labels[i].Value = strings.TrimSuffix(l.Value, "_")
		}
	}
	return labels
}
