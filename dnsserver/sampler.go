package dnsserver

import (
	"time"

	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/internal/view/rowset"
)

const (
	// sampleAbove is the number of instances above which a reply is built from a sample of them.
	sampleAbove = 512
	// minAnswerSize is the size of the smallest answer for an instance, an A record with a compressed name.
	minAnswerSize = 16
	// maxCachedRecords is the number of instances up to which a reply fits in a shard of the response cache.
	maxCachedRecords = 4000
)

// A sampler indexes the instances of a large service for one query name and type. It is not safe for concurrent use.
type sampler struct {
	query             resolution // only the fields that decide an instance's record
	healthy, weighted int        // instances, and those of them whose weight is not 1
	direct            localPools // instances with an address or SRV record
	aliases           localPools // instances that need a CNAME record

	drawn      int // records sampled since drawnSince and the last change
	drawnSince time.Time

	origin    preparedquery.Origin
	distances map[time.Duration]int // instances by distance; empty without an origin
}

// localPools holds instances by their locality. zone and region are the agent's, and are empty without prefer_locality.
type localPools struct {
	zone, region, all pool
	ranked            ranking // empty without an origin
}

// A pool holds instances that can answer a query.
type pool struct {
	preferred urn
	reserve   urn // instances of weight 0, which weighted address queries use only if there is no other

	instances int
	serving   int // see resolution.enough
	weighted  int // instances whose weight is not 1
}

func newSampler(l *instanceList, rows *rowset.Set) *sampler {
	t := l.resolution
	s := &sampler{query: resolution{Server: t.Server, settings: t.settings, owner: t.owner, qtype: t.qtype, name: t.name, scope: t.scope}}
	s.origin, s.distances = l.origin, map[time.Duration]int{}
	for row := range rows.All() {
		s.update(row, 1)
	}
	return s
}

// entryOf returns the instance in a row of a health list or prepared query. It returns nil for a nil row or a query's header.
func entryOf(row *rowset.Row) *catalog.Entry {
	if row == nil {
		return nil
	}
	if r, ok := row.Value.(*preparedquery.Row); ok {
		return r.Entry
	}
	return row.Value.(*catalog.Entry)
}

// locality returns the locality to prefer, which is zero if there is none.
func (s *sampler) locality() catalog.Locality {
	if s.query.name.kind == kindQuery {
		return catalog.Locality{}
	}
	return s.query.settings.Locality
}

// update adds a row if delta is 1, and removes it if delta is -1.
func (s *sampler) update(row *rowset.Row, delta int) {
	t, entry := &s.query, entryOf(row)
	if entry == nil {
		return
	}
	i := instanceOf(entry)
	if t.name.kind != kindQuery && (!t.healthy(&i) || !t.hasPort(&i)) { // a prepared query has its own rules
		return
	}
	s.healthy += delta
	s.drawn = 0
	if weight(&i) != 1 {
		s.weighted += delta
	}
	var distance time.Duration
	if s.origin.Node != "" {
		distance = s.origin.DistanceTo(row.Value.(*preparedquery.Row))
		if s.distances[distance] += delta; s.distances[distance] == 0 {
			delete(s.distances, distance)
		}
	}
	pools, record := s.classify(&i, row.Key)
	if pools == nil {
		return
	}
	change := poolChange{member{row.Key, entry}, record, int64(weight(&i)), delta}
	pools.all.update(t, change)
	if s.origin.Node != "" && record != (recordKey{}) {
		pools.ranked.update(distance, change)
	}
	own := s.locality()
	if own.Zone != "" && i.locality() == own {
		pools.zone.update(t, change)
	}
	if own.Region != "" && i.locality().Region == own.Region {
		pools.region.update(t, change)
	}
}

// classify returns the pools of an instance, which are nil if it cannot answer the query, and the key of its record.
func (s *sampler) classify(i *Instance, key string) (*localPools, recordKey) {
	t := &s.query
	switch e := t.instanceEndpoint(i); {
	case e.host == "" && !e.ip.IsValid():
	case t.qtype == dns.TypeSRV:
		record, _ := t.srvRecord(i, e)
		return &s.direct, record
	case e.host != "":
		return &s.aliases, recordKey{name: key} // instances that share a host name each have their chance
	case matchesType(t.qtype, e.ip):
		return &s.direct, recordKey{ip: e.ip}
	}
	return nil, recordKey{}
}

// A poolChange adds or removes one instance.
type poolChange struct {
	member
	record recordKey
	weight int64
	delta  int // 1 or -1
}

func (p *pool) update(t *resolution, c poolChange) {
	p.instances += c.delta
	if c.weight != 1 {
		p.weighted += c.delta
	}
	u, share := &p.preferred, c.weight
	if !t.settings.UseWeights || c.weight > 0 {
		p.serving += c.delta
	} else if isAddressType(t.qtype) {
		u = &p.reserve
	}
	if t.qtype == dns.TypeSRV {
		share = 0 // duplicates do not add to the weight of an SRV record
	}
	switch {
	case c.record == recordKey{}:
	case c.delta > 0:
		u.add(c.record, c.member, share)
	default:
		u.remove(c.record, c.member, share)
	}
}

// nearest is preferLocality for pools. It also sets l.weighted.
func (s *sampler) nearest(l *instanceList, pools *localPools) *pool {
	own := s.locality()
	for _, local := range []struct {
		name string
		*pool
	}{{own.Zone, &pools.zone}, {own.Region, &pools.region}} {
		if local.name == "" || pools.all.instances == 0 {
			continue
		}
		if local.serving >= max(l.settings.LocalityMinInstances, 1) {
			l.weighted = local.weighted > 0
			return local.pool
		}
		l.reply.localityFallback = true
	}
	l.weighted = s.weighted > 0
	return &pools.all
}

// fill adds a random sample to an empty list. DESIGN.md explains why each instance keeps its share of the answers.
func (s *sampler) fill(l *instanceList) {
	pools := &s.direct
	if pools.all.instances == 0 {
		pools = &s.aliases
	}
	if len(s.distances) > 1 { // otherwise the query counts as unsorted
		pools.ranked.fill(l, s.drawSize(l, pools.all.instances))
		return
	}
	p := s.nearest(l, pools)
	u := &p.preferred
	if len(u.candidates) == 0 {
		u = &p.reserve
	}
	if pools == &s.aliases {
		for _, c := range u.draw(1, l.usesWeights()) {
			l.add(new(instanceOf(c.members[0].entry)))
		}
		return
	}
	byWeight := l.usesWeights() && !l.aliased
	for position, c := range u.draw(s.drawSize(l, len(u.candidates)), byWeight) {
		l.add(new(instanceOf(c.members[0].entry)))
		l.groupWeights[position] = uint64(c.weight)
	}
	if len(l.groups) < len(u.candidates) {
		l.reply.noCache = true // all hits would go to the few instances of this sample
	}
}

// drawSize returns how many records to draw from total. It returns more than total once the samples within cacheTTL have cost as much
// as a complete reply, which can be cached.
func (s *sampler) drawSize(l *instanceList, total int) int {
	if time.Since(s.drawnSince) > cacheTTL {
		s.drawn, s.drawnSince = 0, time.Now()
	}
	if s.drawn += l.sampleSize(); s.drawn < total || total > maxCachedRecords {
		return l.sampleSize()
	}
	s.drawn = 0
	return total + 1
}

// sampleSize returns more records than the response can hold, so that it is truncated as it would be with all of them.
func (l *instanceList) sampleSize() int {
	fitting := l.maxSize / minAnswerSize
	if limit := l.settings.ARecordLimit; limit > 0 && returnsAddresses(l.qtype) && !l.aliased {
		fitting = min(fitting, limit)
	}
	if n := min(l.settings.UDPAnswerLimit, maxInstancesIn512); n > 0 && l.maxSize <= minSize && !l.aliased {
		fitting = min(fitting, n)
	}
	return fitting + 1
}
