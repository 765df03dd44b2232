// Package balance chooses an upstream instance for each request of the built-in proxy. It implements the load balancer
// policies of a service-resolver and the passive health checks of service-defaults. It starts no goroutine.
package balance

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"lictor/internal/mesh/configentry"
)

// An Endpoint is an address and its relative share of requests.
type Endpoint struct {
	Address string
	Weight  float64
}

// A Balancer chooses among a fixed set of instances. It is safe for concurrent use.
type Balancer struct {
	endpoints  []Endpoint  // sorted by address, without duplicates
	instances  []*Instance // one for each endpoint
	cumulative []float64   // the sum of the weights up to and including each endpoint
	unweighted bool        // all weights are equal
	policy     policy
	ejection   ejectionPolicy
	pool       *pool
}

// A pool is the state that a balancer passes on to its successors.
type pool struct {
	turn    atomic.Uint64 // position of round_robin
	random  atomic.Uint64 // state of the random number generator
	answers atomic.Uint64 // how many requests have succeeded

	mu     sync.Mutex // guards latest, and serializes ejections
	latest *Balancer
}

// An Instance is the state of one address. It is safe for concurrent use.
type Instance struct {
	Address string

	pool     *pool
	hash     uint64                   // of Address
	active   atomic.Int64             // requests in flight
	failures atomic.Uint32            // consecutive
	ejection atomic.Pointer[ejection] // the most recent one, or nil
	answered atomic.Uint64            // pool.answers after its last success
	mayDeny  atomic.Bool
}

// Begin counts a request in flight, for least_request. Call End when the response is complete. The result is for Silent.
func (i *Instance) Begin() (answers uint64) {
	i.active.Add(1)
	return i.pool.answers.Load()
}

// End reverses Begin.
func (i *Instance) End() { i.active.Add(-1) }

// New returns a balancer for the endpoints, or previous if nothing changed. Any pointer may be nil.
//
// Endpoints with one address become one instance with the sum of their weights, and those without a positive weight are
// left out. An address that previous also has keeps its Instance. A changed passive health check ends all ejections.
// Previous remains usable, but must not be passed to New for another target.
func New(previous *Balancer, endpoints []Endpoint, lb *configentry.LoadBalancer, check *configentry.PassiveHealth) *Balancer {
	b := &Balancer{endpoints: mergeEndpoints(endpoints), unweighted: true, policy: newPolicy(lb), ejection: newEjectionPolicy(check)}
	switch {
	case previous == nil:
		previous = &Balancer{pool: newPool()}
	case previous.policy == b.policy && previous.ejection == b.ejection && slices.Equal(previous.endpoints, b.endpoints):
		return previous
	}
	b.pool = previous.pool
	total := 0.0
	for _, e := range b.endpoints {
		total += e.Weight
		b.cumulative = append(b.cumulative, total)
		b.instances = append(b.instances, previous.instanceFor(e.Address))
		b.unweighted = b.unweighted && e.Weight == b.endpoints[0].Weight
	}

	b.pool.mu.Lock()
	defer b.pool.mu.Unlock()
	b.pool.latest = b
	if previous.ejection != b.ejection {
		for _, i := range b.instances {
			i.ejection.Store(nil)
			i.failures.Store(0)
		}
	}
	return b
}

// newPool starts at a random position, so that proxies do not all send their first request to one instance.
func newPool() *pool {
	p := &pool{}
	p.turn.Store(uint64(rand.Uint32()))
	p.random.Store(rand.Uint64())
	return p
}

// instanceFor returns b's instance of an address, or a new one.
func (b *Balancer) instanceFor(address string) *Instance {
	at, found := slices.BinarySearchFunc(b.endpoints, address, func(e Endpoint, address string) int { return cmp.Compare(e.Address, address) })
	if found {
		return b.instances[at]
	}
	return &Instance{Address: address, pool: b.pool, hash: xxhash.Sum64String(address)}
}

func mergeEndpoints(endpoints []Endpoint) []Endpoint {
	sorted := slices.Clone(endpoints)
	slices.SortFunc(sorted, func(a, b Endpoint) int { return cmp.Compare(a.Address, b.Address) })
	merged := sorted[:0]
	for _, e := range sorted {
		switch last := len(merged) - 1; {
		case e.Weight <= 0:
		case last >= 0 && merged[last].Address == e.Address:
			merged[last].Weight += e.Weight
		default:
			merged = append(merged, e)
		}
	}
	return merged
}
