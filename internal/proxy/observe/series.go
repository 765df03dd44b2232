package observe

import (
	"strings"
	"sync"

	"lictor/internal/foundation/shorten"
	"lictor/internal/foundation/telemetry"
)

const (
	// maxNamedKeys is the number of keys in a seriesCache after which new routes have telemetry.Overflow for each name.
	maxNamedKeys = 512
	// maxNameBytes limits the length of a label value.
	maxNameBytes = 128
)

// A route holds the labels that say who called whom. Its names can have any number of values.
type route struct {
	inbound                     bool
	source, upstream            string
	service, subset, datacenter string
}

func (r route) mapNames(f func(string) string) route {
	return route{r.inbound, f(r.source), f(r.upstream), f(r.service), f(r.subset), f(r.datacenter)}
}

func (r route) peerLabels() []telemetry.Label {
	return []telemetry.Label{{Name: "direction", Value: direction(r.inbound)}, {Name: "source", Value: r.source}, {Name: "upstream", Value: r.upstream}}
}

func (r route) targetLabels() []telemetry.Label {
	return []telemetry.Label{
		{Name: "target_service", Value: r.service}, {Name: "target_subset", Value: r.subset}, {Name: "target_datacenter", Value: r.datacenter},
	}
}

func direction(inbound bool) string {
	if inbound {
		return "inbound"
	}
	return "outbound"
}

// A seriesCache finds all series S that an event updates with one lookup, and limits their number. The outcome O must have few
// values: it is retained beyond the limit, so that a proxy's total error rate stays correct.
type seriesCache[O comparable, S any] struct {
	create func(route, O) *S

	mu     sync.RWMutex // guards series
	series map[seriesKey[O]]*S
}

type seriesKey[O comparable] struct {
	route   route
	outcome O
}

func (c *seriesCache[O, S]) get(r route, outcome O) *S {
	key := seriesKey[O]{r.mapNames(shortName), outcome}
	c.mu.RLock()
	found := c.series[key]
	if found == nil && len(c.series) >= maxNamedKeys {
		found = c.series[seriesKey[O]{r.mapNames(overflowName), outcome}]
	}
	c.mu.RUnlock()
	if found != nil {
		return found
	}
	return c.add(key)
}

func (c *seriesCache[O, S]) add(key seriesKey[O]) *S {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.series == nil {
		c.series = map[seriesKey[O]]*S{}
	}
	if c.series[key] == nil && len(c.series) >= maxNamedKeys {
		key.route = key.route.mapNames(overflowName)
	}
	if c.series[key] == nil {
		key.route = key.route.mapNames(strings.Clone) // a name can be part of a certificate or of a longer name
		c.series[key] = c.create(key.route, key.outcome)
	}
	return c.series[key]
}

// shortName returns valid UTF-8, because Prometheus would see other names that differ only in invalid bytes as duplicates.
func shortName(name string) string {
	return strings.ToValidUTF8(shorten.Text(name, maxNameBytes), "?")
}

func overflowName(string) string { return telemetry.Overflow }
