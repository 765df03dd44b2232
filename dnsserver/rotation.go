package dnsserver

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/miekg/dns"
)

const (
	// maxRotationBytes limits the encoded rotations of a cache entry, unless it would leave fewer than minRotations.
	maxRotationBytes = 128 << 10
	minRotations     = 8
	// rotationUses is the number of cache hits after which an encoded rotation is replaced, if not all of them fit.
	rotationUses = 32
)

// A rotation gives each cache hit its own first record. The groups form a cycle in random order, and each hit draws where to start.
// Every group is therefore equally likely in every position, also in a truncated response.
type rotation struct {
	offset  int                      // index of the cycle's first group in the reply
	next    []int32                  // the cycle, relative to offset; nil if the order is fixed
	encoded []atomic.Pointer[[]byte] // by start, modulo its length; nil if the addresses are rewritten instead
	uses    atomic.Uint32
}

// shuffledRange returns the first range of groups whose order is random. It is empty or has at least two.
func (r *reply) shuffledRange() (from, to int) {
	for from = r.cnames; from < len(r.groups)-1 && !r.verbatim; from++ {
		to = from + 1
		for rank := r.groups[from].rank; to < len(r.groups) && (!r.keepOrder || (rank != 0 && r.groups[to].rank == rank)); {
			to++
		}
		if to > from+1 {
			return from, to
		}
	}
	return 0, 0
}

// prepareRotation draws the cycle. It returns the bytes that encoded rotations can take, which exceed space only if not even one fits.
func (p *cacheEntry) prepareRotation(space int) int {
	from, to := p.reply.shuffledRange()
	if from == to || p.omitsWeightedTargets() {
		return 0
	}
	next := make([]int32, to-from)
	for i := 1; i < len(next); i++ { // insert each group behind a random earlier one
		j := rand.IntN(i)
		next[i], next[j] = next[j], int32(i)
	}
	p.rotation.offset, p.rotation.next = from, next
	if len(next) == len(p.reply.groups) && p.hasOnlyAddresses() {
		return 0
	}
	size := len(p.response)
	n := min(len(next), max(maxRotationBytes/size, minRotations), max(space/size, 1))
	p.rotation.encoded = make([]atomic.Pointer[[]byte], n)
	return n * size
}

// hasOnlyAddresses reports whether the groups differ in nothing but an address of the query's name and type.
func (p *cacheEntry) hasOnlyAddresses() bool {
	want := header(p.query.name, p.query.qtype, p.reply.groups[0].answer[0].Header().Ttl)
	return isAddressType(p.query.qtype) && !slices.ContainsFunc(p.reply.groups, func(g recordGroup) bool {
		return len(g.answer) != 1 || len(g.extra) > 0 || *g.answer[0].Header() != want
	})
}

// appendRotated appends the response for one cache hit to out.
func (p *cacheEntry) appendRotated(out []byte, questionEnd int) []byte {
	switch {
	case p.omitsWeightedTargets():
		return append(out, p.encode(p.reply)...)
	case p.rotation.next == nil:
		return append(out, p.response...)
	}
	start := rand.IntN(len(p.rotation.next))
	if p.reply.first != nil {
		start = p.reply.first.draw()
	}
	if p.rotation.encoded != nil {
		return append(out, p.encodedRotation(start)...)
	}
	answers := len(out) + questionEnd
	out = append(out, p.response...)
	p.writeAddresses(out, answers, start)
	return out
}

// writeAddresses overwrites the addresses in a copy of the response. Its answers begin at offset, and have equal sizes:
//
//	0             2      4       6     10       12
//	+-------------+------+-------+-----+--------+--- 4 or 16 ---+
//	| name offset | type | class | TTL | length | address       |
//	+-------------+------+-------+-----+--------+---------------+
func (p *cacheEntry) writeAddresses(out []byte, offset, group int) {
	const addressOffset = 12
	for range answerCount(p.response) {
		var address []byte
		switch rr := p.reply.groups[group].answer[0].(type) {
		case *dns.A:
			address = rr.A
		case *dns.AAAA:
			address = rr.AAAA
		}
		offset += addressOffset + copy(out[offset+addressOffset:], address)
		group = int(p.rotation.next[group])
	}
}

// encodedRotation returns the response that begins at start, or at another group that shares its slot. The caller must not modify it.
func (p *cacheEntry) encodedRotation(start int) []byte {
	r := &p.rotation
	slot := &r.encoded[start%len(r.encoded)]
	if b := slot.Load(); b != nil && (len(r.encoded) == len(r.next) || r.uses.Add(1)%rotationUses != 0) {
		return *b
	}
	rotated := *p.reply
	rotated.groups, rotated.keepOrder = slices.Clone(rotated.groups), true
	for i := range r.next {
		g := &rotated.groups[r.offset+i]
		*g = p.reply.groups[r.offset+start]
		g.rank, start = 0, int(r.next[start]) // without a rank, it is not shuffled again
	}
	b := slices.Clone(p.encode(&rotated)) // drops the capacity for the uncompressed message
	slot.Store(&b)
	return b
}

// encode encodes another order of the entry's reply.
func (p *cacheEntry) encode(r *reply) []byte {
	b, err := r.pack(&p.query, p.settings)
	if err != nil { // unexpected: the same records were encoded before
		return p.response
	}
	return b
}
