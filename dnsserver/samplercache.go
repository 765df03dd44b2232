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
	// sampledInstanceSize estimates the bytes of one instance in one urn, and rankSize those of a small urn.
	sampledInstanceSize, rankSize = 256, 640
	// maxSamplers limits the query names, types and origins per service.
	maxSamplers = 16
	// samplerSize estimates the bytes of an empty sampler.
	samplerSize = 2048
)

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

// A sampledService holds the samplers for one version of a list of instances, in the view cache. Each lookup first updates them to
// the rows that it has read with its own token, so they never need to be invalidated.
type sampledService struct {
	mu       sync.Mutex // guards the fields below
	result   weak.Pointer[view.Result]
	rows     *rowset.Set
	settings *Settings
	samplers map[samplerKey]*sampler
}

// resolveSample fills the reply from a sample of a large result.
func (l *instanceList) resolveSample(key serviceKey, result *view.Result) {
	entry := result.Derived(key, func() any { return new(sampledService) })
	if entry.Value.(*sampledService).sample(l, result, entry) {
		l.finish()
	} else {
		l.nameError()
	}
}

// sample fills l and resizes the service's entry. It reports whether any instance is healthy.
func (s *sampledService) sample(l *instanceList, result *view.Result, entry *view.Derived) bool {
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
	if !entry.Resize(s.size(), result, s.rows) {
		found.drawn, found.drawnSince = maxCachedRecords, time.Now() // only a cached response can save the next lookup a pass over all instances
	}
	found.fill(l)
	return found.healthy > 0
}

// size estimates the bytes of the samplers, without the rows.
func (s *sampledService) size() (bytes int) {
	for _, each := range s.samplers {
		bytes += samplerSize
		for _, p := range []*localPools{&each.direct, &each.aliases} {
			bytes += sampledInstanceSize * (p.all.instances + p.region.instances + p.zone.instances)
			if len(p.ranked) > 0 {
				bytes += sampledInstanceSize*p.all.instances + rankSize*len(p.ranked)
			}
		}
	}
	return bytes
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
