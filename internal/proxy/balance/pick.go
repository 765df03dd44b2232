package balance

import (
	"math"
	"slices"

	"lictor/internal/mesh/configentry"
)

const (
	minChoices = 2  // the default of ChoiceCount
	maxChoices = 16 // limits the work for a request
	maxDraws   = 8  // candidates to draw before scanning all instances

	// goldenRatio is 2^64 divided by the golden ratio. Its multiples cover the range of uint64 evenly.
	goldenRatio = 0x9e3779b97f4a7c15
)

type algorithm int

const (
	roundRobin algorithm = iota
	random
	leastRequest
	consistentHash
)

type policy struct {
	algorithm algorithm
	choices   int // for leastRequest
}

func newPolicy(lb *configentry.LoadBalancer) policy {
	if lb == nil {
		return policy{}
	}
	switch lb.Policy {
	case "random":
		return policy{algorithm: random}
	case "ring_hash", "maglev":
		return policy{algorithm: consistentHash}
	case "least_request":
		choices := uint32(minChoices)
		if lb.LeastRequestConfig != nil {
			choices = min(max(lb.LeastRequestConfig.ChoiceCount, minChoices), maxChoices)
		}
		return policy{leastRequest, int(choices)}
	}
	return policy{}
}

// A filter selects the instances that a request may use.
type filter struct {
	excluded       []*Instance
	includeEjected bool
}

func (f filter) allows(i *Instance) bool {
	return !slices.Contains(f.excluded, i) && (f.includeEjected || !i.isEjected())
}

// CanPick reports whether Pick would find an instance, without taking a turn.
func (b *Balancer) CanPick(tried []*Instance, includeEjected bool) bool {
	return slices.ContainsFunc(b.instances, filter{tried, includeEjected}.allows)
}

// Pick returns an instance that is not in tried, or nil if none is left. Tried may hold instances of other balancers.
// Only ring_hash and maglev use the key. Without a valid key they choose at random.
func (b *Balancer) Pick(key Key, tried []*Instance, includeEjected bool) *Instance {
	if len(b.instances) == 0 {
		return nil
	}
	f := filter{tried, includeEjected}
	var at int
	switch algorithm := b.policy.algorithm; {
	case algorithm == consistentHash && key.Valid:
		at = b.pickByHash(key.Hash, f)
	case algorithm == leastRequest:
		at = b.pickLeastLoaded(f)
	case algorithm == roundRobin && len(tried) == 0: // a retry that took a turn could send every first attempt to the failing instance
		at = b.pickInTurn(f)
	default:
		at = b.pickRandom(f)
	}
	if at < 0 {
		return nil
	}
	return b.instances[at]
}

// pickInTurn rotates through the instances. Like the other pick functions, it returns an index, or -1 if f allows none.
func (b *Balancer) pickInTurn(f filter) int {
	for range maxDraws {
		turn := b.pool.turn.Add(1)
		at := int(turn % uint64(len(b.instances)))
		if !b.unweighted {
			at = b.indexAt(fraction(turn * goldenRatio))
		}
		if f.allows(b.instances[at]) {
			return at
		}
	}
	return b.pickRandom(f)
}

// pickRandom chooses with a probability proportional to the weight.
func (b *Balancer) pickRandom(f filter) int {
	for range maxDraws {
		if at := b.indexAt(b.pool.randomFraction()); f.allows(b.instances[at]) {
			return at
		}
	}
	return b.pickByHash(b.pool.randomUint64(), f)
}

// pickLeastLoaded draws distinct instances, and chooses the one with the fewest requests in flight per weight.
// The first one wins a tie, so idle instances get requests in proportion to their weights.
func (b *Balancer) pickLeastLoaded(f filter) int {
	excluded := append(make([]*Instance, 0, maxChoices), f.excluded...)
	best, lowest := -1, math.Inf(1)
	for range min(b.policy.choices, len(b.instances)) {
		at := b.pickRandom(filter{excluded, f.includeEjected})
		if at < 0 {
			break
		}
		if load := float64(b.instances[at].active.Load()) / b.endpoints[at].Weight; load < lowest {
			best, lowest = at, load
		}
		excluded = append(excluded, b.instances[at])
	}
	return best
}

// pickByHash is weighted rendezvous hashing. An instance's score depends only on the key, its address and its weight, so
// all proxies agree, and an instance that joins or leaves moves only its own keys. It needs no ring or table.
func (b *Balancer) pickByHash(key uint64, f filter) int {
	best, highest := -1, math.Inf(-1)
	for at, i := range b.instances {
		score := fraction(mix(key ^ i.hash))
		if !b.unweighted { // with equal weights this would not change the order
			score = math.Log(score) / b.endpoints[at].Weight
		}
		if score > highest && f.allows(i) {
			best, highest = at, score
		}
	}
	return best
}

// indexAt maps a number between 0 and 1 to an instance. Each instance covers a range proportional to its weight.
func (b *Balancer) indexAt(position float64) int {
	at, _ := slices.BinarySearch(b.cumulative, position*b.cumulative[len(b.cumulative)-1])
	return at
}

// randomUint64 is the SplitMix64 generator, which needs no lock.
func (p *pool) randomUint64() uint64 { return mix(p.random.Add(goldenRatio)) }

func (p *pool) randomFraction() float64 { return fraction(p.randomUint64()) }

// mix is SplitMix64's output function: every bit of x affects every bit of the result.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// fraction scales x to a number above 0 and below 1.
func fraction(x uint64) float64 { return float64(x>>11|1) / (1 << 53) }
