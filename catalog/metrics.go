package catalog

import (
	"strings"

	"lictor/internal/foundation/telemetry"
	"lictor/internal/state"
)

// LookupCounters counts service lookups by service name. Clients choose the names, so the registry limits the number of series.
type LookupCounters struct{ service, connect, health, healthConnect, healthIngress endpointCounters }

type endpointCounters struct{ all, tag, tags, missing *telemetry.Counters }

// NewLookupCounters registers the counters.
func NewLookupCounters(r *telemetry.Registry) *LookupCounters {
	return &LookupCounters{newEndpointCounters(r, "catalog.service"), newEndpointCounters(r, "catalog.connect"),
		newEndpointCounters(r, "health.service"), newEndpointCounters(r, "health.connect"), newEndpointCounters(r, "health.ingress")}
}

func newEndpointCounters(r *telemetry.Registry, prefix string) endpointCounters {
	return endpointCounters{all: r.ReplaceableCounters(prefix+".query", "service"), tag: r.ReplaceableCounters(prefix+".query-tag", "service", "tag"),
		tags: r.ReplaceableCounters(prefix+".query-tags", "service", "tags"), missing: r.ReplaceableCounters(prefix+".not-found", "service")}
}

// Count counts one response to ServiceNodesQuery.
func (c *LookupCounters) Count(q ServiceNodes, rows int) {
	l := &c.service
	if q.Connect {
		l = &c.connect
	}
	l.count(q.Service, q.Tags, rows)
}

// CountHealth counts one response to ServiceHealthQuery.
func (c *LookupCounters) CountHealth(q ServiceHealth, rows int) {
	l := &c.health
	if q.Connect {
		l = &c.healthConnect
	} else if q.Ingress {
		l = &c.healthIngress
	}
	l.count(q.Service, q.Tags, rows)
}

func (l *endpointCounters) count(service string, tagList List, rows int) {
	name := strings.ToValidUTF8(service, "\ufffd") // label values must be valid UTF-8
	l.all.With(name).Inc()
	if tagList != "" {
		tags := List(strings.ToValidUTF8(string(tagList), "\ufffd")).Items()
		l.tags.With(name, strings.Join(tags, ",")).Inc()
		if len(tags) == 1 {
			l.tag.With(name, tags[0]).Inc()
		}
	}
	if rows == 0 {
		l.missing.With(name).Inc()
	}
}

// Changed watches all nodes and instances, and returns the index of their last change.
func Changed(tx *state.Tx) uint64 { return tx.Changed(nodes.Name(), instances.Name()) }
