package dnsserver

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"lictor/catalog"
)

// A recordKey is equal for instances that have the same answer record. It is zero for an instance that has none.
type recordKey struct {
	ip           netip.Addr
	name         string
	port, weight uint16 // of an SRV record
}

// A member is an instance with its key in the service's list.
type member struct {
	key   string
	entry *catalog.Entry
}

// A candidate is a distinct answer record.
type candidate struct {
	record  recordKey
	members []member // in order of key; the first provides the additional records
	weight  int64
}

// weightBlock is the number of candidates per element of urn.blockWeights.
const weightBlock = 128

// An urn is a set of candidates that supports changes and random draws without a pass over all of them.
type urn struct {
	candidates   []*candidate
	positions    map[recordKey]int
	blockWeights []int64
	totalWeight  int64
}

func (c *candidate) search(key string) int {
	at, _ := slices.BinarySearchFunc(c.members, key, func(m member, key string) int { return strings.Compare(m.key, key) })
	return at
}

// add adds an instance. A candidate's weight is that of its record key plus the shares of its members.
func (u *urn) add(record recordKey, m member, share int64) {
	position, ok := u.positions[record]
	if !ok {
		if u.positions == nil {
			u.positions = map[recordKey]int{}
		}
		position = len(u.candidates)
		u.positions[record], u.candidates = position, append(u.candidates, &candidate{record: record})
		if position/weightBlock == len(u.blockWeights) {
			u.blockWeights = append(u.blockWeights, 0)
		}
		share += int64(record.weight)
	}
	c := u.candidates[position]
	c.members = slices.Insert(c.members, c.search(m.key), m)
	c.weight += share
	u.addWeight(position, share)
}

// remove reverses an add with the same arguments.
func (u *urn) remove(record recordKey, m member, share int64) {
	position, last := u.positions[record], len(u.candidates)-1
	c, moved := u.candidates[position], u.candidates[last]
	if len(c.members) > 1 {
		at := c.search(m.key)
		c.members = slices.Delete(c.members, at, at+1)
		c.weight -= share
		u.addWeight(position, -share)
		return
	}
	u.addWeight(position, moved.weight-c.weight)
	u.addWeight(last, -moved.weight)
	u.candidates[position], u.positions[moved.record] = moved, position
	u.candidates = slices.Delete(u.candidates, last, last+1)
	delete(u.positions, record)
}

func (u *urn) addWeight(position int, weight int64) {
	u.blockWeights[position/weightBlock] += weight
	u.totalWeight += weight
}

// draw returns up to n distinct candidates. With byWeight it draws the first by weight. The others are drawn uniformly.
func (u *urn) draw(n int, byWeight bool) []*candidate {
	drawn := make([]*candidate, min(n, len(u.candidates)))
	swapped := make(map[int]*candidate, len(drawn)) // the changes that a partial Fisher-Yates shuffle would make
	at := func(position int) *candidate {
		if c := swapped[position]; c != nil {
			return c
		}
		return u.candidates[position]
	}
	for i := range drawn {
		position := i + rand.IntN(len(u.candidates)-i)
		if i == 0 && byWeight && u.totalWeight > 0 {
			position = u.winner(rand.Int64N(u.totalWeight))
		}
		drawn[i], swapped[position] = at(position), at(i)
	}
	return drawn
}

// winner returns the position at which the running total of the weights exceeds ticket.
func (u *urn) winner(ticket int64) (position int) {
	for ; ticket >= u.blockWeights[position/weightBlock]; position += weightBlock {
		ticket -= u.blockWeights[position/weightBlock]
	}
	for ; ticket >= u.candidates[position].weight; position++ {
		ticket -= u.candidates[position].weight
	}
	return position
}
