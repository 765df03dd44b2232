package dnsserver

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
	"lictor/internal/test/kit/tier"
	"lictor/internal/view"
)

// unsampled is a Lookup that always returns all instances.
type unsampled struct{ Lookup }

func (u unsampled) Service(ctx context.Context, scope *Scope, q ServiceRequest) (Result[[]Instance], error) {
	q.LargeAbove = 0
	return u.Lookup.Service(ctx, scope, q)
}

func (u unsampled) Query(ctx context.Context, scope *Scope, q QueryRequest) (Result[*QueryResult], error) {
	q.LargeAbove = 0
	return u.Lookup.Query(ctx, scope, q)
}

// alwaysSampled is a Lookup for which two instances make a service large.
type alwaysSampled struct{ Lookup }

func (a alwaysSampled) Service(ctx context.Context, scope *Scope, q ServiceRequest) (Result[[]Instance], error) {
	q.LargeAbove = 1
	return a.Lookup.Service(ctx, scope, q)
}

func (a alwaysSampled) Query(ctx context.Context, scope *Scope, q QueryRequest) (Result[*QueryResult], error) {
	q.LargeAbove = 1
	return a.Lookup.Query(ctx, scope, q)
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func webAddress(n int) string { return fmt.Sprintf("10.0.%d.%d", n/256, n%256) }

func webOn(n int) *catalog.Register {
	return &catalog.Register{Node: fmt.Sprint("n", n), Address: webAddress(n), Service: &catalog.Instance{ID: "web", Service: "web", Port: 80}}
}

func applyCommand(t testing.TB, log state.Log, cmd state.Command) {
	if _, err := log.Apply(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

func randomWebChange(r *rand.Rand) state.Command {
	c := webOn(r.IntN(6))
	i := c.Service
	i.ID, i.Tags = oneOf(r, "a", "b"), oneOf(r, nil, []string{"blue"})
	i.Address = oneOf(r, "", "", "10.9.9.9", "fd00::1", "fd00::2", "db.example.com", "bad..name")
	i.Weights = oneOf(r, nil, nil, &catalog.Weights{Passing: 1}, &catalog.Weights{Passing: 5, Warning: 2})
	i.Locality = &catalog.Locality{Region: oneOf(r, "r1", "r1", "r2"), Zone: oneOf(r, "z1", "z2")}
	c.Checks = []*catalog.Check{{CheckID: i.ID, ServiceID: i.ID, Status: oneOf(r, catalog.Passing, catalog.Warning, catalog.Critical)}}
	return oneOf[state.Command](r, c, c, c, c, c, &catalog.Deregister{Node: c.Node})
}

// describeReply lists all that decides the responses made from a reply, in a fixed order.
func describeReply(r *reply) (lines []string) {
	for i, g := range r.groups {
		var weight uint64
		if r.first != nil {
			if weight = r.first[i]; i > 0 {
				weight -= r.first[i-1]
			}
		}
		nearer := slices.IndexFunc(r.groups, func(other recordGroup) bool { return other.rank == g.rank })
		lines = append(lines, fmt.Sprint(nearer, r.keepOrder, g.answer, g.extra, weight))
	}
	slices.Sort(lines)
	return append(lines, fmt.Sprint(r.rcode, len(r.ns), r.cnames, r.oneAddress, r.localityFallback))
}

func TestCompleteSampleEqualsFullReply(t *testing.T) {
	runQueryTest(t, Defaults(), func(b *queryFixture) {
		r := rand.New(rand.NewPCG(1, 2))
		full := testServer(b.T, unsampled{b.dns.Lookup}, nil)
		b.dns.Lookup = alwaysSampled{b.dns.Lookup}
		b.define(preparedquery.Query{Name: "all", Service: preparedquery.Service{Service: "web"}})
		b.define(preparedquery.Query{Name: "near", Service: preparedquery.Service{Service: "web", Near: "_agent"}})
		for round := range 12 {
			settings := Defaults()
			settings.UseWeights, settings.OnlyPassing, settings.LocalityMinInstances = round%2 == 0, round%5 == 4, r.IntN(3)
			settings.Locality = []catalog.Locality{{}, {Region: "r1"}, {Region: "r1", Zone: "z1"}}[round%3]
			for range 15 {
				applyCommand(b.T, b.Manager.Log, randomWebChange(r))
				synctest.Wait()
				for _, name := range []string{"web.service", "blue.web.service", "all.query", "near.query"} {
					for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypeANY, dns.TypeMX} {
						q := &query{name: name + ".consul.", qtype: qtype, tcp: true}
						got, want := describeReply(b.dns.resolve(b.Context(), &settings, q, "")), describeReply(full.resolve(b.Context(), &settings, q, ""))
						if !slices.Equal(got, want) {
							b.Fatalf("round %d, %+v: %s", round, q, cmp.Diff(want, got))
						}
					}
				}
			}
		}
	})
}

func TestSamplesKeepShares(t *testing.T) {
	tier.Slow(t)
	const addresses = 300
	runQueryTest(t, Defaults(), func(b *queryFixture) {
		for n := range 2 * addresses { // over half of the instances share the last address
			c := webOn(n)
			c.Service.Address, c.Service.Weights = webAddress(min(n, addresses-1)), &catalog.Weights{Passing: 2}
			applyCommand(b.T, b.Manager.Log, c)
		}
		packet, _ := question("web.service.consul", "A").Pack()
		count := func(lookups int) map[string]float64 {
			counts := map[string]float64{}
			for range lookups {
				var m dns.Msg
				if err := m.Unpack(b.dns.respond(b.Context(), packet, false)); err != nil {
					b.Fatal(err)
				}
				for _, rr := range m.Answer {
					counts[rr.(*dns.A).A.String()]++
				}
			}
			return counts
		}
		counts := count(3000)
		for n := range addresses {
			if got := counts[webAddress(n)]; got < 1 || got > 80 {
				b.Errorf("address %d was in %v answers, want about 30", n, got)
			}
		}
		settings := Defaults()
		settings.UseWeights = true
		b.dns.Reload(settings)
		if got := count(1000)[webAddress(addresses-1)]; math.Abs(got-500) > 110 {
			b.Errorf("the address with half of the weight was in %v of 1000 answers", got)
		}
	})
}

func TestUrnTicketsFollowWeights(t *testing.T) {
	r, u, weights := rand.New(rand.NewPCG(1, 2)), urn{}, map[int]int64{}
	record := func(n int) recordKey { return recordKey{port: uint16(n / 2)} }
	for range 5000 {
		n := r.IntN(1000)
		if w, ok := weights[n]; ok {
			u.remove(record(n), member{key: fmt.Sprint(n)}, w)
			delete(weights, n)
		} else {
			weights[n] = r.Int64N(4)
			u.add(record(n), member{key: fmt.Sprint(n)}, weights[n])
		}
	}
	tickets := map[recordKey]int64{}
	for ticket := range u.totalWeight {
		tickets[u.candidates[u.winner(ticket)].record]++
	}
	for n := 0; n < 1000; n += 2 {
		if got, want := tickets[record(n)], weights[n]+weights[n+1]; got != want {
			t.Fatalf("record %d has %d tickets, want %d", n/2, got, want)
		}
	}
}

func TestLargeServiceTruncationAndCost(t *testing.T) {
	const instances = 1000
	settings := Defaults()
	settings.EnableTruncate = true
	runQueryTest(t, settings, func(b *queryFixture) {
		for n := range instances {
			applyCommand(b.T, b.Manager.Log, webOn(1000+n))
		}
		b.define(preparedquery.Query{Name: "near", Service: preparedquery.Service{Service: "web", Near: "n1000"}})
		full := testServer(b.T, unsampled{b.dns.Lookup}, func(s *Settings) { *s = settings })
		next := 0
		for _, name := range []string{"web.service.consul.", "near.query.consul."} {
			for _, q := range []query{{}, {edns: true, size: 1232}, {tcp: true}} {
				q.name, q.qtype = name, dns.TypeA
				respond := func(s *Server) *dns.Msg { return s.resolve(b.Context(), &settings, &q, "").message(&q, &settings) }
				if got, want := respond(b.dns), respond(full); len(got.Answer) != len(want.Answer) || got.Truncated != want.Truncated {
					b.Errorf("%+v: %d answers and TC %v, want %d and %v", q, len(got.Answer), got.Truncated, len(want.Answer), want.Truncated)
				}
			}
			allocations := testing.AllocsPerRun(5, func() {
				next++
				applyCommand(b.T, b.Manager.Log, webOn(next))
				synctest.Wait()
				b.dns.resolve(b.Context(), &settings, &query{name: name, qtype: dns.TypeA}, "")
			})
			if allocations > 2*instances {
				b.Errorf("%s: %v allocations for a change and a lookup", name, allocations)
			}
		}
	})
}

func TestBurstSpreadsOverLargeService(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{}, 0)
		for n := range 1000 {
			applyCommand(t, a.server.Log, webOn(n))
		}
		packet, _ := question("web.service.consul", "A").SetEdns0(1232, false).Pack()
		for _, useWeights := range []bool{false, true} {
			s := testServer(t, a.Lookup, func(s *Settings) { s.UseWeights = useWeights })
			first, all, misses := map[string]bool{}, map[string]bool{}, 0
			for range 600 {
				response, hit := s.respondCached(packet, false, nil)
				if !hit {
					response = s.respond(t.Context(), packet, false)
					misses++
				}
				var m dns.Msg
				if err := m.Unpack(response); err != nil {
					t.Fatal(err)
				}
				first[m.Answer[0].(*dns.A).A.String()] = true
				for _, rr := range m.Answer {
					all[rr.(*dns.A).A.String()] = true
				}
			}
			// Independent draws give 451 first addresses on average.
			if len(all) < 850 || (useWeights && len(first) < 390) || misses > 20 {
				t.Errorf("use_weights %t: %d addresses, %d of them first, %d cache misses", useWeights, len(all), len(first), misses)
			}
		}
	})
}

func TestSamplersShareViewCacheLimit(t *testing.T) {
	tier.Slow(t)
	const limit, names = 9 << 20, 10
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{MaxBytes: limit}, 0)
		for n := range 600 {
			c := webOn(n)
			for tag := range names {
				c.Service.Tags = append(c.Service.Tags, fmt.Sprint(tag))
			}
			applyCommand(t, a.server.Log, c)
		}
		resolveAll := func() {
			for tag := range names {
				for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV} {
					q := &query{name: fmt.Sprint(tag, ".web.service.consul."), qtype: qtype}
					if len(a.resolve(t.Context(), a.settings.Load(), q, "").groups) == 0 {
						t.Fatalf("%+v does not resolve", q)
					}
				}
			}
		}
		resolveAll()
		resolveAll() // rebuilds the samplers that later results have evicted
		heap := liveheap.Bytes()
		_, counted := a.views.Size()
		time.Sleep(2 * time.Minute)
		entries, results := a.views.Size()
		if freed := heap - liveheap.Bytes(); counted > limit*5/4 || entries != names || counted == results || freed > (counted-results)*5/4 {
			t.Errorf("%d bytes with samplers, %d bytes in %d entries without, %d bytes freed", counted, results, entries, freed)
		}

		resolveAll()
		const others = 1000 // these fit only without the samplers
		a.readOthers(t, others, view.Options{})
		resolveAll()
		_, counted = a.views.Size()
		time.Sleep(2 * time.Minute)
		if entries, _ := a.views.Size(); counted > limit*5/4 || entries != names+others {
			t.Errorf("%d bytes and %d results, want all %d results", counted, entries, names+others)
		}
	})
}

// BenchmarkLargeService changes one of 20,000 instances and looks the service up. The time includes the write and its delta.
func BenchmarkLargeService(b *testing.B) {
	const instances = 20_000
	log, err := state.NewLocal(10, catalog.Tables()...)
	if err != nil {
		b.Fatal(err)
	}
	for n := range instances {
		applyCommand(b, log, webOn(n))
	}
	source := &fakeServers{Views: view.New(view.Config{Log: log, Datacenter: "dc1"})}
	source.connect()
	changes := 0
	for i, v := range []*view.Views{source.Views, view.New(view.Config{Source: source, Datacenter: "dc1"})} {
		defer v.Stop()
		view.HandleList(v, catalog.ServiceHealthQuery, (&catalog.Service{Log: log, Datacenter: "dc1"}).ServiceHealth())
		lookup := FromViews(v, "n1", nil)
		for _, tc := range []struct {
			name, qtype string
			lookup      Lookup
		}{{"A", "A", lookup}, {"SRV", "SRV", lookup}, {"unsampled", "A", unsampled{lookup}}} {
			b.Run([]string{"server/", "client/"}[i]+tc.name, func(b *testing.B) {
				s := New(Config{Lookup: tc.lookup, Datacenter: "dc1", Settings: Defaults()})
				defer s.Stop()
				q, settings := &query{name: "web.service.consul.", qtype: dns.StringToType[tc.qtype]}, s.settings.Load()
				r := s.resolve(b.Context(), settings, q, "")
				b.ReportAllocs()
				for b.Loop() {
					changes++
					c := webOn(changes % instances)
					c.Service.Port = 81 + changes/instances
					applyCommand(b, log, c)
					for r.rcode == dns.RcodeSuccess && r.fresh() {
						runtime.Gosched()
					}
					r = s.resolve(b.Context(), settings, q, "")
					if packet, err := r.pack(q, settings); err != nil || answerCount(packet) == 0 {
						b.Fatalf("no answer: %v", err)
					}
				}
			})
		}
	}
}
