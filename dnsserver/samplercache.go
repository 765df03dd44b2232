package dnsserver

import (
	"reflect"
	"strings"
	"sync"
	"time"
	"weak"

	"lictor/internal/view"
	"lictor/internal/view/rowset"
)

const (
	// maxSamplerBytes limits a samplerCache, apart from its most recently used service. Rows count in full, although the view
	// cache usually holds the same ones.
	maxSamplerBytes = 512 << 20
	// sampledInstanceSize estimates the bytes of one instance in one urn, and rankSize those of a small urn.
	sampledInstanceSize, rankSize = 256, 640
	// maxSamplers limits the query names, types and origins per service.
	maxSamplers = 16
	// samplerIdleTime is how long a service's samplers are retained without a lookup.
	samplerIdleTime = 10 * time.Minute
)

// A samplerCache holds the samplers of large services. Each lookup first updates them to the rows that it has read with its own
// token, so the cache never needs to be invalidated. The zero value is empty.
type samplerCache struct {
	mu       sync.Mutex // guards the fields below, and bytes, used and idle of each service
	services map[serviceKey]*sampledService
	bytes    int
}

// A serviceKey identifies the instances of a service or prepared query.
type serviceKey struct {
	scope   Scope
	service ServiceRequest
	query   string
}

// A samplerKey holds what decides the record of an instance.
type samplerKey struct {
	owner, datacenter, origin string
	qtype                     uint16
}

// A sampledService holds the samplers for one version of a list of instances.
type sampledService struct {
	bytes int
	used  time.Time
	idle  *time.Timer

	mu       sync.Mutex // guards the fields below
	result   weak.Pointer[view.Result]
	rows     *rowset.Set
	settings *Settings
	samplers map[samplerKey]*sampler
}

// resolveSample fills the reply from a sample of a large result.
func (l *instanceList) resolveSample(key serviceKey, result *view.Result) {
	service := l.samplers.get(key)
	exists, bytes := service.sample(l, result)
	l.samplers.resize(key, service, bytes)
	if exists {
		l.finish()
	} else {
		l.nameError()
	}
}

// sample fills l. It reports whether any instance is healthy, and returns the service's new size.
func (s *sampledService) sample(l *instanceList, result *view.Result) (exists bool, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.settings != l.settings {
		s.settings, s.samplers = l.settings, map[samplerKey]*sampler{}
	}
	if s.result.Value() != result {
		s.update(result.Rows())
		s.result = weak.Make(result)
	}
	found := s.samplerFor(l)
	found.fill(l)
	bytes = s.rows.Memory().Total + s.rows.Size() // Size stands for the cached encodings
	for _, each := range s.samplers {
		for _, p := range []*localPools{&each.direct, &each.aliases} {
			bytes += sampledInstanceSize * (p.all.instances + p.region.instances + p.zone.instances)
			if len(p.ranked) > 0 {
				bytes += sampledInstanceSize*p.all.instances + rankSize*len(p.ranked)
			}
		}
	}
	return found.healthy > 0, bytes
}

// update applies the difference to another version of the rows, which may be an older one.
func (s *sampledService) update(rows *rowset.Set) {
	if len(s.samplers) > 0 {
		for change := range rows.Diff(s.rows) {
			for _, each := range s.samplers {
				each.update(change.Old, -1)
				each.update(change.New, 1)
			}
		}
	}
	s.rows = rows
}

func (s *sampledService) samplerFor(l *instanceList) *sampler {
	key := samplerKey{strings.ToLower(l.owner), l.datacenter(), l.origin.Node, l.qtype}
	if old := s.samplers[key]; old == nil || !reflect.DeepEqual(old.origin.Coord, l.origin.Coord) {
		delete(s.samplers, key)
		for victim := range s.samplers {
			if len(s.samplers) >= maxSamplers {
				delete(s.samplers, victim)
			}
		}
		s.samplers[key] = newSampler(l, s.rows)
	}
	return s.samplers[key]
}

// get returns a service, which is empty if it was not cached.
func (c *samplerCache) get(key serviceKey) *sampledService {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.services[key]
	if s == nil {
		if c.services == nil {
			c.services = map[serviceKey]*sampledService{}
		}
		s = &sampledService{idle: time.AfterFunc(samplerIdleTime, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.drop(key)
		})}
		c.services[key] = s
	}
	s.used = time.Now()
	s.idle.Reset(samplerIdleTime)
	return s
}

// resize records the size of s, and evicts the least recently used other services while the cache is over its limit.
func (c *samplerCache) resize(key serviceKey, s *sampledService, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.services[key] != s {
		return
	}
	c.bytes, s.bytes = c.bytes+bytes-s.bytes, bytes
	for c.bytes > maxSamplerBytes && len(c.services) > 1 {
		victim := key
		for k, other := range c.services {
			if k != key && (victim == key || other.used.Before(c.services[victim].used)) {
				victim = k
			}
		}
		c.drop(victim)
	}
}

// drop removes a service. The caller holds c.mu.
func (c *samplerCache) drop(key serviceKey) {
	if s := c.services[key]; s != nil {
		s.idle.Stop()
		c.bytes -= s.bytes
		delete(c.services, key)
	}
}

// clear removes all services and stops their timers.
func (c *samplerCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.services {
		c.drop(key)
	}
}
