package dnsserver

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"sort"

	"github.com/miekg/dns"
)

// A lottery picks an index with a probability proportional to its weight. It holds the running totals of the weights.
type lottery []uint64

// newLottery returns nil if no weight is positive, which leaves the order to the uniform shuffle.
func newLottery(weights []uint64) lottery {
	totals, total := make(lottery, len(weights)), uint64(0)
	for i, w := range weights {
		total += w
		totals[i] = total
	}
	if total == 0 {
		return nil
	}
	return totals
}

func (l lottery) draw() int {
	ticket := rand.Uint64N(l[len(l)-1])
	return sort.Search(len(l), func(i int) bool { return l[i] > ticket })
}

// omitsWeightedTargets reports whether the response holds only some of the SRV records of a weighted service. It must then be drawn
// for each query. With the first record drawn by weight and the others uniformly, a client that chooses among them by weight
// (RFC 2782) reaches each instance with exactly its share of the total weight.
func (p *cacheEntry) omitsWeightedTargets() bool {
	return p.reply.first != nil && p.query.qtype == dns.TypeSRV && answerCount(*p.orders[0].Load()) < len(p.reply.groups)
}

func answerCount(response []byte) int { return int(binary.BigEndian.Uint16(response[6:])) }

// drawFirst gives a cached response its own draw for the first address. The few cached orderings cannot represent the weights:
// a hundred of them in a row would still be several percent off.
//
// The response has only A or only AAAA answers, which start at the end of the question and have equal sizes:
//
//	0             2      4       6     10       12
//	+-------------+------+-------+-----+--------+--- 4 or 16 ---+
//	| name offset | type | class | TTL | length | address       |
//	+-------------+------+-------+-----+--------+---------------+
func (r *reply) drawFirst(response []byte, questionEnd int) {
	const addressOffset = 12
	var winner []byte
	switch rr := r.groups[r.first.draw()].answer[0].(type) {
	case *dns.A:
		winner = rr.A
	case *dns.AAAA:
		winner = rr.AAAA
	}
	address := func(i int) []byte {
		return response[questionEnd+i*(addressOffset+len(winner))+addressOffset:][:len(winner)]
	}
	// Backwards, so that the first address moves to the winner's position before it is overwritten.
	for i := answerCount(response) - 1; i >= 0; i-- {
		if i == 0 {
			copy(address(0), winner)
		} else if bytes.Equal(address(i), winner) {
			copy(address(i), address(0))
		}
	}
}
