package balance

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"

	"lictor/internal/mesh/configentry"
)

var policies = []string{"round_robin", "random", "least_request", "ring_hash", "maglev"}

// weighted returns endpoints named "a", "b" and so on.
func weighted(weights ...float64) (endpoints []Endpoint) {
	for i, w := range weights {
		endpoints = append(endpoints, Endpoint{string(rune('a' + i)), w})
	}
	return endpoints
}

func seeded(endpoints []Endpoint, policy string, check *configentry.PassiveHealth) *Balancer {
	b := New(nil, endpoints, &configentry.LoadBalancer{Policy: policy}, check)
	b.pool.turn.Store(1)
	b.pool.random.Store(1)
	return b
}

func keyOf(n int) Key { return Key{uint64(n), true} }

// checkShares sends requests with distinct keys, and compares each instance's share with want.
func checkShares(t *testing.T, b *Balancer, tried []*Instance, want ...float64) {
	t.Helper()
	const requests = 10000
	counts := map[*Instance]float64{}
	for n := range requests {
		counts[b.Pick(keyOf(n), tried, false)]++
	}
	for at, i := range b.instances {
		if got := counts[i] / requests; math.Abs(got-want[at]) > 0.02 || (got == 0) != (want[at] == 0) {
			t.Errorf("share of %s = %.3f, want %.3f", i.Address, got, want[at])
		}
	}
}

func TestPoliciesFollowWeights(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy, func(t *testing.T) {
			checkShares(t, seeded(weighted(2, 2, 2, 2), policy, nil), nil, 0.25, 0.25, 0.25, 0.25)
			b := seeded(weighted(6, 3, 1), policy, nil)
			checkShares(t, b, nil, 0.6, 0.3, 0.1)
			checkShares(t, b, b.instances[:1], 0, 0.75, 0.25)
			b = seeded(weighted(65535, 3, 1), policy, nil)
			eject(t, b.instances[0])
			checkShares(t, b, nil, 0, 0.75, 0.25)
		})
	}
}

func TestPickReturnsEachInstanceOnce(t *testing.T) {
	for _, policy := range policies {
		if i := seeded(weighted(0), policy, nil).Pick(keyOf(1), nil, true); i != nil {
			t.Errorf("%s picked %s, which has no weight", policy, i.Address)
		}
		b := seeded(weighted(1, 100, 1, 1), policy, nil)
		eject(t, b.instances[2])
		tried := slices.Clone(seeded(weighted(1), policy, nil).instances) // the same address in another balancer
		for range 3 {
			i := b.Pick(keyOf(1), tried, false)
			if i == nil || i.Address == "c" || slices.Contains(tried, i) {
				t.Fatalf("%s picked %v after %d attempts", policy, i, len(tried)-1)
			}
			tried = append(tried, i)
		}
		if i := b.Pick(keyOf(1), tried, false); i != nil {
			t.Errorf("%s picked %s, want none", policy, i.Address)
		}
		if i := b.Pick(keyOf(1), tried, true); i != b.instances[2] {
			t.Errorf("%s picked %v, want the ejected instance", policy, i)
		}
	}
}

func TestRoundRobinIsTheDefaultAndIgnoresRetries(t *testing.T) {
	b := New(nil, weighted(1, 1, 1), nil, nil)
	b.pool.turn.Store(2)
	order := ""
	for range 6 {
		first := b.Pick(Key{}, nil, false)
		b.Pick(Key{}, []*Instance{first}, false)
		order += first.Address
	}
	if order != "abcabc" {
		t.Errorf("order = %s", order)
	}
}

func TestLeastRequestBalancesRequestsInFlightByWeight(t *testing.T) {
	b := seeded(weighted(3, 1), "least_request", nil)
	for range 40 {
		b.Pick(Key{}, nil, false).Begin()
	}
	if heavy, light := b.instances[0].active.Load(), b.instances[1].active.Load(); heavy != 30 || light != 10 {
		t.Errorf("requests in flight = %d and %d, want 30 and 10", heavy, light)
	}
	b.instances[1].End()
	checkShares(t, b, nil, 0, 1)
}

func TestChoiceCount(t *testing.T) {
	for count, idleShare := range map[uint32]float64{0: 0.5, 1: 0.5, 3: 0.75, math.MaxUint32: 1} {
		lb := &configentry.LoadBalancer{Policy: "least_request", LeastRequestConfig: &configentry.LeastRequest{ChoiceCount: count}}
		b := New(seeded(nil, "", nil), weighted(1, 1, 1, 1), lb, nil)
		for _, i := range b.instances[1:] {
			i.Begin()
		}
		busyShare := (1 - idleShare) / 3
		checkShares(t, b, nil, idleShare, busyShare, busyShare, busyShare)
	}
}

func TestHashingMovesOnlyTheKeysOfAChangedInstance(t *testing.T) {
	before := seeded(weighted(1, 1, 1, 1), "ring_hash", nil)
	reversed := weighted(1, 1, 1, 1)
	slices.Reverse(reversed)
	otherProxy := New(nil, reversed, &configentry.LoadBalancer{Policy: "ring_hash", RingHashConfig: &configentry.RingHash{MinimumRingSize: 1 << 60}}, nil)
	left := seeded(weighted(1, 1, 1), "ring_hash", nil)
	heavier := seeded(weighted(1, 1, 1, 5), "ring_hash", nil)
	for n := range 2000 {
		pick := func(b *Balancer) string { return b.Pick(keyOf(n), nil, false).Address }
		was := pick(before)
		if pick(otherProxy) != was {
			t.Fatalf("proxies disagree about key %d", n)
		}
		if was != "d" && pick(left) != was {
			t.Fatalf("key %d moved from %s when d left", n, was)
		}
		if now := pick(heavier); now != was && now != "d" {
			t.Fatalf("key %d moved from %s to %s when the weight of d rose", n, was, now)
		}
	}
}

func TestHashingWithoutAKeyUsesAllInstances(t *testing.T) {
	b := seeded(weighted(1, 1, 1), "maglev", nil)
	used := map[*Instance]bool{}
	for range 50 {
		used[b.Pick(Key{}, nil, false)] = true
	}
	if len(used) != 3 {
		t.Errorf("used %d instances, want 3", len(used))
	}
}

func TestNewKeepsTheStateOfAnAddress(t *testing.T) {
	first := seeded([]Endpoint{{"b", 1}, {"a", 1}, {"b", 2}}, "", nil)
	checkShares(t, first, nil, 0.25, 0.75)
	if New(first, weighted(1, 3), nil, &configentry.PassiveHealth{MaxFailures: 5}) != first {
		t.Error("equivalent settings replaced the balancer")
	}
	eject(t, first.instances[1])
	second := New(first, weighted(0, 1, 1), &configentry.LoadBalancer{Policy: "random"}, nil)
	if second.instances[0] != first.instances[1] {
		t.Error("b has a new instance")
	}
	checkShares(t, second, nil, 0, 1)
}

func TestConcurrentUse(t *testing.T) {
	first := seeded(weighted(1, 2, 3), "least_request", &configentry.PassiveHealth{MaxFailures: 1})
	var requests sync.WaitGroup
	for range 4 {
		requests.Go(func() {
			for range 200 {
				i := first.Pick(Key{}, nil, true)
				i.Begin()
				i.Report(true)
				i.End()
			}
		})
	}
	for b, n := first, 0.0; n < 50; n++ {
		b = New(b, weighted(1, 2, 4+n), nil, &configentry.PassiveHealth{MaxFailures: 1})
	}
	requests.Wait()
	if got := countEjected(first); got != 1 {
		t.Errorf("%d instances are ejected, want 1", got)
	}
}

func TestRequestsDoNotAllocate(t *testing.T) {
	for _, policy := range policies {
		b := seeded(weighted(1, 2, 3), policy, nil)
		if n := testing.AllocsPerRun(20, func() { b.Pick(keyOf(1), nil, false).Report(false) }); n != 0 {
			t.Errorf("%s allocates %v times", policy, n)
		}
	}
}

func BenchmarkPick(b *testing.B) {
	for _, size := range []int{3, 1000} {
		var endpoints []Endpoint
		for n := range size {
			endpoints = append(endpoints, Endpoint{fmt.Sprint(n), float64(1 + n%2)})
		}
		for _, policy := range policies[:4] {
			b.Run(fmt.Sprintf("%s/%d", policy, size), func(b *testing.B) {
				balancer := seeded(endpoints, policy, nil)
				for n := 0; b.Loop(); n++ {
					balancer.Pick(keyOf(n), nil, false)
				}
			})
		}
	}
}
