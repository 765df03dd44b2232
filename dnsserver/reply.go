package dnsserver

import (
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/miekg/dns"

	"lictor/catalog/preparedquery"
	"lictor/internal/acl"
)

// A recordGroup holds the answer and additional records of one instance. Truncation keeps or drops a group as a whole.
type recordGroup struct {
	answer []dns.RR
	extra  []dns.RR
	rank   int // groups of the same rank are shuffled even with keepOrder, unless it is 0
}

// A reply is the result of a query, before shuffling and truncation. It is immutable once built, so it can be encoded
// repeatedly.
type reply struct {
	rcode      int
	external   bool // the server is not authoritative for the name
	shed       bool // the answer needed a server, and no lookup slot was free; or a limit refused a tenant
	groups     []recordGroup
	cnames     int     // number of leading groups that form a CNAME chain; they are never shuffled
	keepOrder  bool    // do not shuffle the groups
	verbatim   bool    // neither shuffle the groups nor apply record limits
	first      lottery // picks the first group by weight; if set, each group has one A, AAAA or SRV answer
	oneAddress bool    // a_record_limit defaults to 1
	ns         []dns.RR
	extra      []dns.RR // additional records, sent if they fit
	sources    []Freshness
	authorizer acl.Authorizer // permissions of the token; nil if unknown
	noCache    bool           // must not be cached
	scoped     bool           // depends on the EDNS client subnet

	localityFallback bool // the agent's zone, or its region if it has no zone, had too few instances
}

// fresh reports whether all lookup results behind the reply are still current.
func (r *reply) fresh() bool {
	for _, l := range r.sources {
		if !l.Fresh() {
			return false
		}
	}
	return true
}

// cacheable reports whether the reply may be reused while it is fresh.
func (r *reply) cacheable() bool { return !r.noCache && !r.external }

// A query holds the fields of a request that affect its response.
type query struct {
	name   string // as spelled in the response
	qtype  uint16
	qclass uint16
	tcp    bool
	edns   bool
	do     bool
	tenant bool // see Tenant
	size   int  // the client's EDNS UDP payload size
	subnet *dns.EDNS0_SUBNET
}

const (
	minSize = 512
	maxUDP  = 65507 // largest UDP payload over IPv4
	maxTCP  = 65535

	maxInstancesIn512 = 8 // Consul's cap on instances in a minSize response, unless udp_answer_limit is 0
)

// limit returns the largest response, in bytes, that the client accepts.
func (q *query) limit() int {
	switch {
	case q.tcp:
		return maxTCP
	case q.edns:
		return min(max(q.size, minSize), maxUDP)
	}
	return minSize
}

// message shuffles the reply and truncates it to the configured record limits and the client's size limit. The caller sets the ID
// and the echoed flags.
func (r *reply) message(q *query, s *Settings) *dns.Msg {
	m := &dns.Msg{Question: []dns.Question{{Name: q.name, Qtype: q.qtype, Qclass: q.qclass}}}
	m.Response, m.Authoritative, m.Rcode = true, !r.external, r.rcode
	m.RecursionAvailable = len(s.Recursors) > 0
	m.Compress = !s.DisableCompression
	m.Ns = r.ns
	opt := r.opt(q)
	groups, truncated := r.selectGroups(q, s)
	c := truncator{limit: q.limit(), seen: map[recordSet]bool{}}
	if opt != nil {
		c.limit -= dns.Len(opt)
	}
	c.size = uncompressedLen(m)
	overflow := c.add(m, groups)
	if overflow && m.Compress && (!truncated || r.cnames > 0) {
		overflow = c.refillCompressed(m, groups)
	}
	truncated = truncated || overflow
	c.addExtra(m, r.extra)
	if truncated && q.qtype == dns.TypeSRV {
		opt = nil // as in Consul, a truncated SRV response keeps only the targets' additional records
	}
	if opt != nil {
		m.Extra = append(m.Extra, opt)
	}
	// Stub resolvers do not follow a bare CNAME, so they must retry over TCP if no address fits (RFC 2181, section 9).
	m.Truncated = truncated && (s.EnableTruncate || r.cnames > 0 && len(m.Answer) <= r.cnames)
	return m
}

// pack builds and encodes a message. The result never exceeds the client's size limit.
func (r *reply) pack(q *query, s *Settings) ([]byte, error) {
	m := r.message(q, s)
	for {
		b, err := m.Pack()
		if err != nil || len(b) <= q.limit() {
			return b, err
		}
		switch { // only very long names get here
		case len(m.Extra) > 0:
			m.Extra = nil
		case len(m.Ns) > 0:
			m.Ns = nil
		case len(m.Answer) > 0:
			m.Answer = m.Answer[:len(m.Answer)-1]
			m.Truncated = s.EnableTruncate
		default:
			return nil, dns.ErrBuf
		}
	}
}

// selectGroups shuffles the groups and applies the configured record limits. It reports whether TCP would return more.
func (r *reply) selectGroups(q *query, s *Settings) ([]recordGroup, bool) {
	if r.verbatim {
		return r.groups, false
	}
	groups := slices.Clone(r.groups)
	if r.keepOrder {
		preparedquery.ShuffleTies(groups, func(i int) int { return r.groups[i].rank })
	} else {
		rest := groups[r.cnames:]
		if r.first != nil {
			winner := r.first.draw()
			groups[0], groups[winner] = groups[winner], groups[0]
			rest = groups[1:]
		}
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	limit := s.ARecordLimit
	if limit == 0 && r.oneAddress {
		limit = 1
	}
	if limit > 0 && len(groups)-r.cnames > limit && returnsAddresses(q.qtype) {
		groups = groups[:r.cnames+limit]
	}
	if n := min(s.UDPAnswerLimit, maxInstancesIn512); n > 0 && !q.tcp && q.limit() <= minSize {
		n = max(n, r.cnames+1) // CNAME records count, but never displace the last address
		return groups[:min(n, len(groups))], len(groups) > n
	}
	return groups, false
}

// returnsAddresses reports whether a_record_limit applies to a query type.
func returnsAddresses(qtype uint16) bool {
	return qtype == dns.TypeA || qtype == dns.TypeAAAA || qtype == dns.TypeANY || qtype == dns.TypeTXT
}

// opt returns the response's OPT record, or nil if the query did not use EDNS.
func (r *reply) opt(q *query) *dns.OPT {
	if !q.edns {
		return nil
	}
	opt := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
	opt.SetUDPSize(uint16(q.size))
	if q.do {
		opt.SetDo()
	}
	if q.subnet != nil {
		echo := *q.subnet
		echo.SourceScope = 0
		if r.scoped {
			echo.SourceScope = echo.SourceNetmask
		}
		opt.Option = append(opt.Option, &echo)
	}
	return opt
}

// A truncator adds groups to a message while they fit. It measures without name compression, as Consul does after a record limit
// has dropped records.
type truncator struct {
	limit, size int
	seen        map[recordSet]bool // the additional records that are in the message
}

// A recordSet identifies the records of one name and type. A node's TXT records can come without its address.
type recordSet struct {
	name   string
	rrtype uint16
}

func setOf(rr dns.RR) recordSet { return recordSet{rr.Header().Name, rr.Header().Rrtype} }

// add adds groups until one does not fit, and reports whether any were dropped.
func (c *truncator) add(m *dns.Msg, groups []recordGroup) bool {
	for i, g := range groups {
		n, sets := c.cost(&g)
		if c.size+n > c.limit {
			c.addFirstRecord(m, &g, i)
			return true
		}
		c.size += n
		m.Answer = append(m.Answer, g.answer...)
		for _, rr := range g.extra {
			if !c.seen[setOf(rr)] {
				m.Extra = append(m.Extra, rr)
			}
		}
		for _, set := range sets {
			c.seen[set] = true
		}
	}
	return false
}

// minRecordSize is the size of a record with the root name and no data.
const minRecordSize = 11

// refillCompressed replaces the message's groups with as many as fit with name compression. It reports whether any were dropped.
func (c *truncator) refillCompressed(m *dns.Msg, groups []recordGroup) bool {
	fill := func(n int) int {
		m.Answer, m.Extra = nil, nil
		unlimited := truncator{limit: math.MaxInt, seen: map[recordSet]bool{}}
		unlimited.add(m, groups[:n])
		return m.Len()
	}
	before := *m
	n := sort.Search(min(len(groups), c.limit/minRecordSize), func(i int) bool { return fill(i+1) > c.limit })
	if n == 0 {
		*m = before
		return true
	}
	c.size = fill(n)
	return n < len(groups)
}

// cost returns the bytes that a group would add, and its additional record sets that are not yet in the message.
func (c *truncator) cost(g *recordGroup) (int, []recordSet) {
	n := recordsLen(g.answer)
	var sets []recordSet
	for _, rr := range g.extra {
		if set := setOf(rr); !c.seen[set] {
			n += dns.Len(rr)
			sets = append(sets, set)
		}
	}
	return n, sets
}

// addExtra adds each additional record that fits.
func (c *truncator) addExtra(m *dns.Msg, extra []dns.RR) {
	for _, rr := range extra {
		if n := dns.Len(rr); c.size+n <= c.limit {
			c.size += n
			m.Extra = append(m.Extra, rr)
		}
	}
}

// addFirstRecord handles a first group that does not fit: it adds only that group's first record, if that fits with compression.
func (c *truncator) addFirstRecord(m *dns.Msg, g *recordGroup, index int) {
	if index > 0 {
		return
	}
	bare := *m
	bare.Answer = g.answer[:1]
	if n := c.size - uncompressedLen(m) + bare.Len(); n <= c.limit {
		m.Answer = bare.Answer
		c.size = c.limit // the message is full
	}
}

// uncompressedLen returns the size of m without name compression.
func uncompressedLen(m *dns.Msg) int {
	plain := *m
	plain.Compress = false
	return plain.Len()
}

func recordsLen(rrs []dns.RR) int {
	n := 0
	for _, rr := range rrs {
		n += dns.Len(rr)
	}
	return n
}
