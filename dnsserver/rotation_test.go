package dnsserver

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"

	"lictor/catalog"
)

// uniformService returns a catalog with n instances of "big", each on its own node with metadata and an IPv4 or IPv6 address.
func uniformService(n int, ipv6 bool) *memory {
	m := newMemory()
	for i := range n {
		node := &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprintf("10.1.%d.%d", i/250, i%250+1), Meta: map[string]string{"rack": "r1"}}
		if ipv6 {
			node.Address = fmt.Sprintf("2001:db8::%x", i+1)
		}
		m.service(m.node(node), &catalog.Instance{Service: "big", Port: 80}, catalog.Passing)
	}
	return m
}

// cachedAnswers returns the addresses or targets in a response from the cache. Each SRV target must come with its address.
func cachedAnswers(t *testing.T, s *Server, packet []byte, tcp bool) (answers []string) {
	t.Helper()
	var m dns.Msg
	if b, hit := s.respondCached(packet, tcp, []byte{0, 0}); !hit || m.Unpack(b[2:]) != nil {
		t.Fatalf("hit: %v, response: %x", hit, b)
	}
	for _, rr := range m.Answer {
		answer := dns.Field(rr, dns.NumField(rr))
		isAddress := func(x dns.RR) bool { return x.Header().Name == answer && x.Header().Rrtype == dns.TypeA }
		if slices.Contains(answers, answer) || (rr.Header().Rrtype == dns.TypeSRV && !slices.ContainsFunc(m.Extra, isAddress)) {
			t.Fatalf("%s is repeated or lacks its address in %v", answer, &m)
		}
		answers = append(answers, answer)
	}
	return answers
}

// requireEven fails unless n values occur, each within seven standard deviations of independent draws.
func requireEven(t *testing.T, what string, counts map[string]int, n, draws int) {
	t.Helper()
	mean := float64(draws) / float64(n)
	for _, count := range counts {
		if len(counts) != n || math.Abs(float64(count)-mean) > 7*math.Sqrt(mean) {
			t.Fatalf("%s: %d of %d instances occur, with the counts %v", what, len(counts), n, counts)
		}
	}
}

func TestBurstOfLookupsSpreadsEvenly(t *testing.T) {
	const instances, burst = 30, 900
	for name, c := range map[string]struct {
		qtype                string
		tcp                  bool
		recordLimit, answers int
	}{
		"A": {"A", false, 0, 3}, "AAAA": {"AAAA", false, 0, 3}, "SRV": {"SRV", false, 0, 3}, "ANY": {"ANY", false, 0, 3},
		"A over TCP": {"A", true, 0, instances}, "SRV over TCP": {"SRV", true, 0, instances}, "a_record_limit": {"A", true, 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // the entry does not expire
				s := testServer(t, uniformService(instances, c.qtype == "AAAA"), func(s *Settings) { s.UDPAnswerLimit, s.ARecordLimit = 3, c.recordLimit })
				packet, _ := question("bIg.service.consul", c.qtype).Pack()
				s.respond(t.Context(), packet, c.tcp)
				for _, when := range []string{"idle name", "busy name"} {
					first, last := map[string]int{}, map[string]int{}
					for range burst {
						answers := cachedAnswers(t, s, packet, c.tcp)
						if len(answers) != c.answers {
							t.Fatalf("got %v, want %d answers", answers, c.answers)
						}
						first[answers[0]]++
						last[answers[len(answers)-1]]++
					}
					requireEven(t, when+", first record", first, instances, burst)
					requireEven(t, when+", last record", last, instances, burst)
				}
			})
		})
	}
}

func TestRotationKeepsFixedPositions(t *testing.T) {
	for name, c := range map[string]struct {
		reply reply
		ranks []int
		want  []string // the groups that may be in each position
	}{
		"CNAME chain":     {reply{cnames: 2}, []int{0, 0, 0, 0}, []string{"0", "1", "23", "23"}},
		"equal distances": {reply{keepOrder: true}, []int{1, 2, 2, 2, 3, 0, 0}, []string{"0", "123", "123", "123", "4", "5", "6"}},
		"one distance":    {reply{keepOrder: true}, []int{1, 1}, []string{"01", "01"}},
		"no ties":         {reply{keepOrder: true}, []int{1, 2, 3}, []string{"0", "1", "2"}},
		"verbatim":        {reply{verbatim: true}, []int{0, 0}, []string{"0", "1"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, r, q := testServer(t, newMemory(), nil), c.reply, query{name: "Q.CONSUL.", qtype: dns.TypeA, qclass: dns.ClassINET}
			for i, rank := range c.ranks {
				r.groups = append(r.groups, recordGroup{rank: rank, answer: []dns.RR{&dns.A{Hdr: header(q.name, dns.TypeA, 0), A: []byte{10, 0, 0, byte(i)}}}})
			}
			packet, _ := question(q.name, "A").Pack()
			w, _ := inspect(packet)
			s.cacheResponse(&w, &caller{}, &cacheEntry{reply: &r, query: q, settings: s.settings.Load()}, s.encode(&w, &q, s.settings.Load(), &r))
			seen := make([][]byte, len(c.ranks))
			for range 200 {
				for i, address := range cachedAnswers(t, s, packet, false) {
					seen[i] = append(seen[i], address[len(address)-1])
				}
			}
			for i, groups := range seen {
				if slices.Sort(groups); string(slices.Compact(groups)) != c.want[i] {
					t.Errorf("%s: position %d has other groups than %s", name, i, c.want[i])
				}
			}
		})
	}
}

// If not all rotations fit into the entry, they are replaced in turn.
func TestRotationsOfLargeResponsesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const instances = 40
		settings := Defaults()
		settings.UDPAnswerLimit = 3
		s := New(Config{Lookup: uniformService(instances, false), Datacenter: "dc1", Settings: settings, MaxCacheBytes: 384 << 10})
		defer s.Stop()
		packet, _ := question("big.service.consul", "SRV").Pack()
		s.respond(t.Context(), packet, false)
		first := map[string]bool{}
		for hits := 0; len(first) < instances; hits++ {
			if first[cachedAnswers(t, s, packet, false)[0]] = true; hits == 100_000 {
				t.Fatalf("only %d instances come first", len(first))
			}
		}
		w, _ := inspect(packet)
		if p := s.cache.get(w.key(nil, false)); len(p.rotation.encoded) >= instances || p.cost > s.MaxCacheBytes/shards {
			t.Errorf("%d rotations cost %d bytes", len(p.rotation.encoded), p.cost)
		}
	})
}
