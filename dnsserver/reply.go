package dnsserver

import (
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/miekg/dns"

	"lictor/internal/acl"
)

// A unit is what is left out together when an answer is too long: an instance's records and what explains them.
type unit struct {
	answer []dns.RR
	extra  []dns.RR
}

// A reply is everything that could be said to a question, before it is cut to what the asker can take. It is not
// changed once it has been made, so that it can be packed many times.
type reply struct {
	rcode    int
	foreign  bool // about a name that is not ours
	units    []unit
	cnames   int  // number of leading units that form a CNAME chain; they are never shuffled
	sorted   bool // the units keep their order
	ordered  bool // the units keep their order and are not counted
	ns       []dns.RR
	extra    []dns.RR // said if there is room
	live     []Freshness
	rights   acl.Authorizer // permissions of the token; nil if unknown
	volatile bool           // not to be kept
	scoped   bool           // depends on the client subnet of the question
}

// fresh tells whether all that the reply was made of is as it was.
func (r *reply) fresh() bool {
	for _, l := range r.live {
		if !l.Fresh() {
			return false
		}
	}
	return true
}

// kept tells whether the reply may be given again for as long as it is fresh.
func (r *reply) kept() bool { return !r.volatile && !r.foreign }

// A query is what of a message matters for its answer.
type query struct {
	name   string // as it is written in the answer
	qtype  uint16
	qclass uint16
	tcp    bool
	edns   bool
	do     bool
	size   int // what the asker can take, as announced with EDNS
	subnet *dns.EDNS0_SUBNET
}

const (
	minSize = 512
	maxUDP  = 65507 // what fits in a datagram over IPv4
	maxTCP  = 65535

	mostIn512 = 8 // instances that Consul gives to who takes minSize bytes, unless udp_answer_limit is 0
)

// limit is the longest answer that the asker can take.
func (q *query) limit() int {
	switch {
	case q.tcp:
		return maxTCP
	case q.edns:
		return min(max(q.size, minSize), maxUDP)
	}
	return minSize
}

// message is the reply in random order, cut to what the asker can take and to what the settings allow. The caller adds
// the header's id and flags.
func (r *reply) message(q *query, s *Settings) *dns.Msg {
	m := &dns.Msg{Question: []dns.Question{{Name: q.name, Qtype: q.qtype, Qclass: q.qclass}}}
	m.Response, m.Authoritative, m.Rcode = true, !r.foreign, r.rcode
	m.RecursionAvailable = len(s.Recursors) > 0
	m.Compress = !s.DisableCompression
	m.Ns = r.ns
	opt := r.opt(q)
	units, short := r.choose(q, s)
	c := cutter{limit: q.limit(), seen: map[recordSet]bool{}}
	if opt != nil {
		c.limit -= dns.Len(opt)
	}
	c.size = uncompressed(m)
	left := c.add(m, units)
	if left && m.Compress && (!short || r.cnames > 0) {
		left = c.shorten(m, units)
	}
	short = short || left
	c.explain(m, r.extra)
	if short && q.qtype == dns.TypeSRV {
		opt = nil // as Consul does: only what explains the targets is left
	}
	if opt != nil {
		m.Extra = append(m.Extra, opt)
	}
	// Stub resolvers do not follow a bare CNAME, so they must retry over TCP if no address fits (RFC 2181, section 9).
	m.Truncated = short && (s.EnableTruncate || r.cnames > 0 && len(m.Answer) <= r.cnames)
	return m
}

// pack is the message in the form in which it travels, which is never longer than the asker can take.
func (r *reply) pack(q *query, s *Settings) ([]byte, error) {
	m := r.message(q, s)
	for {
		b, err := m.Pack()
		if err != nil || len(b) <= q.limit() {
			return b, err
		}
		switch { // names of uncommon length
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

// choose shuffles the units and cuts them to the configured numbers. It tells whether a longer answer could be had
// over TCP.
func (r *reply) choose(q *query, s *Settings) ([]unit, bool) {
	if r.ordered {
		return r.units, false
	}
	units := slices.Clone(r.units)
	if !r.sorted {
		rest := units[r.cnames:]
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	if n := s.ARecordLimit; n > 0 && len(units)-r.cnames > n && counted(q.qtype) {
		units = units[:r.cnames+n]
	}
	if n := min(s.UDPAnswerLimit, mostIn512); n > 0 && !q.tcp && q.limit() <= minSize {
		n = max(n, r.cnames+1) // CNAME records count, but never displace the last address
		return units[:min(n, len(units))], len(units) > n
	}
	return units, false
}

// counted tells whether the answers to a type are addresses.
func counted(qtype uint16) bool {
	return qtype == dns.TypeA || qtype == dns.TypeAAAA || qtype == dns.TypeANY || qtype == dns.TypeTXT
}

// opt is the answer to the question's EDNS record.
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

// A cutter adds units to a message for as long as they fit. It counts as if names were not compressed, as Consul does
// where the settings have left something out.
type cutter struct {
	limit, size int
	seen        map[recordSet]bool // the additional records that are in the message
}

// A recordSet identifies the records of one name and type. A node's TXT records can come without its address.
type recordSet struct {
	name   string
	rrtype uint16
}

func setOf(rr dns.RR) recordSet { return recordSet{rr.Header().Name, rr.Header().Rrtype} }

// add tells whether something had to be left out.
func (c *cutter) add(m *dns.Msg, units []unit) bool {
	for i, u := range units {
		n, sets := c.cost(&u)
		if c.size+n > c.limit {
			c.squeeze(m, &u, i)
			return true
		}
		c.size += n
		m.Answer = append(m.Answer, u.answer...)
		for _, rr := range u.extra {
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

// leastRecord is the size of the shortest record: that of the root, with no data.
const leastRecord = 11

// shorten adds as many units as fit with names compressed, in place of those that fit without. It tells whether something
// had to be left out.
func (c *cutter) shorten(m *dns.Msg, units []unit) bool {
	fill := func(n int) int {
		m.Answer, m.Extra = nil, nil
		all := cutter{limit: math.MaxInt, seen: map[recordSet]bool{}}
		all.add(m, units[:n])
		return m.Len()
	}
	before := *m
	n := sort.Search(min(len(units), c.limit/leastRecord), func(i int) bool { return fill(i+1) > c.limit })
	if n == 0 {
		*m = before
		return true
	}
	c.size = fill(n)
	return n < len(units)
}

// cost is the size of what the unit adds, and the sets of its additional records.
func (c *cutter) cost(u *unit) (int, []recordSet) {
	n := length(u.answer)
	var sets []recordSet
	for _, rr := range u.extra {
		if set := setOf(rr); !c.seen[set] {
			n += dns.Len(rr)
			sets = append(sets, set)
		}
	}
	return n, sets
}

// explain adds records for as long as they fit.
func (c *cutter) explain(m *dns.Msg, extra []dns.RR) {
	for _, rr := range extra {
		if n := dns.Len(rr); c.size+n <= c.limit {
			c.size += n
			m.Extra = append(m.Extra, rr)
		}
	}
}

// squeeze puts in the first unit's first record alone if nothing fits in another way.
func (c *cutter) squeeze(m *dns.Msg, u *unit, at int) {
	if at > 0 {
		return
	}
	bare := *m
	bare.Answer = u.answer[:1]
	if n := c.size - uncompressed(m) + bare.Len(); n <= c.limit {
		m.Answer = bare.Answer
		c.size = c.limit
	}
}

// uncompressed is the size of a message whose names are written out.
func uncompressed(m *dns.Msg) int {
	plain := *m
	plain.Compress = false
	return plain.Len()
}

func length(rrs []dns.RR) int {
	n := 0
	for _, rr := range rrs {
		n += dns.Len(rr)
	}
	return n
}
