package dnsserver

import (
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
	return p.reply.first != nil && p.query.qtype == dns.TypeSRV && answerCount(p.response) < len(p.reply.groups)
}

func answerCount(response []byte) int { return int(binary.BigEndian.Uint16(response[6:])) }
