package dnsserver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/internal/test/kit/tier"
)

// largeService returns a catalog with n instances of the service "big". Node names are padded by nameLen, and every fifth node has
// metadata.
func largeService(n, nameLen int, serviceAddresses bool) *memory {
	m := newMemory()
	for i := range n {
		name := fmt.Sprintf("b%03d", i) + strings.Repeat("x", nameLen)
		node := &catalog.Node{Node: name, Datacenter: "dc1", Address: fmt.Sprintf("10.1.%d.%d", i/250, i%250+1)}
		if i%2 == 1 {
			node.Address = fmt.Sprintf("2001:db8::%x", i+1)
		}
		if i%5 == 0 {
			node.Meta = map[string]string{"rack": strings.Repeat("r", i)}
		}
		s := &catalog.Instance{Service: "big", Port: 9000 + i}
		if serviceAddresses && i%3 == 0 {
			s.Address = fmt.Sprintf("10.2.%d.%d", i/250, i%250+1)
		}
		m.nodes[name] = node
		m.services["big"] = append(m.services["big"], registered{node, s, catalog.Passing})
	}
	return m
}

// TestLimits checks across types, transports, EDNS sizes and instance counts that a response is within the size limit, has TC set
// exactly if records were dropped, and has at least one answer.
func TestLimits(t *testing.T) {
	tier.Slow(t)
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 2, 3, 4, 5, 7, 8, 9, 15, 16, 40, 100, 400, 1500} {
		for _, nameLen := range []int{0, 20, 58} {
			m := largeService(n, nameLen, n%2 == 0)
			s := testServer(t, m, func(s *Settings) {
				s.EnableTruncate = true
				s.ARecordLimit = rnd.IntN(2) * 50
				s.UDPAnswerLimit = rnd.IntN(2) * 3
			})
			for _, qtype := range []string{"A", "AAAA", "SRV", "ANY", "TXT"} {
				for _, size := range []uint16{0, 1, 512, 600, 1232, 1410, 4096, 65535} {
					for _, tcp := range []bool{false, true} {
						q := question("big.service.consul", qtype)
						if size > 0 {
							q.SetEdns0(size, false)
						}
						checkLimits(t, s, q, tcp)
					}
				}
			}
		}
	}
}

func checkLimits(t *testing.T, s *Server, q *dns.Msg, tcp bool) {
	t.Helper()
	packet, _ := q.Pack()
	limit := 512
	if opt := q.IsEdns0(); opt != nil {
		limit = min(max(int(opt.UDPSize()), 512), maxUDP)
	}
	if tcp {
		limit = 65535
	}
	settings := s.settings.Load()
	full := s.resolve(context.Background(), settings, readQuery(q, tcp, settings), "")
	want := len(full.groups)
	if n := settings.ARecordLimit; n > 0 && q.Question[0].Qtype != dns.TypeSRV {
		want = min(want, n)
	}
	for try := range 10 {
		b, ok := s.respondCached(packet, tcp, nil)
		if !ok {
			b = s.respond(context.Background(), packet, tcp)
		}
		var m dns.Msg
		if err := m.Unpack(b); err != nil {
			t.Fatal(err)
		}
		where := fmt.Sprintf("%s of %d, tcp %v, limit %d, try %d", dns.TypeToString[q.Question[0].Qtype], len(full.groups), tcp, limit, try)
		if len(b) > limit {
			t.Fatalf("%s: %d bytes", where, len(b))
		}
		got := countInstances(&m)
		if m.Truncated != (got < want) {
			t.Fatalf("%s: %d of %d returned, TC %v", where, got, want, m.Truncated)
		}
		if got == 0 && want > 0 {
			t.Fatalf("%s: no answers", where)
		}
	}
}

// countInstances counts the answer records other than TXT.
func countInstances(m *dns.Msg) int {
	n := 0
	for _, rr := range m.Answer {
		if t := rr.Header().Rrtype; t != dns.TypeTXT {
			n++
		}
	}
	return n
}

// Above 512 bytes, Consul returns as many instances as fit with compression.
func TestMoreThan512Bytes(t *testing.T) {
	m := newMemory()
	for i := range 40 {
		node := m.node(&catalog.Node{Node: fmt.Sprintf("b%d", i+1), Datacenter: "dc1", Address: fmt.Sprintf("10.1.0.%d", i+1)})
		m.service(node, &catalog.Instance{Service: "big", Port: 9001 + i}, catalog.Passing)
	}
	s := testServer(t, m, func(s *Settings) { s.EnableTruncate = true })
	for _, c := range []struct {
		qtype           string
		size            uint16
		atLeast, atMost int
	}{{"A", 513, 29, 29}, {"A", 600, 34, 34}, {"A", 1232, 40, 40}, {"SRV", 513, 8, 8}, {"SRV", 1232, 21, 22}, {"SRV", 4096, 40, 40}} {
		q := question("big.service.consul", c.qtype)
		q.SetEdns0(c.size, false)
		got := ask(t, s, q, false)
		extra := 0
		for _, rr := range got.Extra {
			if rr.Header().Rrtype == dns.TypeA {
				extra++
			}
		}
		if n := len(got.Answer); n < c.atLeast || n > c.atMost || c.qtype == "SRV" && extra != n {
			t.Errorf("%s %d: %d answers and %d addresses, want %d to %d", c.qtype, c.size, n, extra, c.atLeast, c.atMost)
		}
	}
}

// In 512 bytes, Consul returns up to eight instances with compression if no limit drops any, and otherwise as many as fit without
// it.
func TestIn512Bytes(t *testing.T) {
	m := newMemory()
	for i := range 25 {
		node := m.node(&catalog.Node{Node: fmt.Sprintf("b%02d", i+1), Address: fmt.Sprintf("10.1.0.%d", i+1)})
		for _, n := range []int{5, 7, 8, 10, 25} {
			if i < n {
				m.service(node, &catalog.Instance{Service: fmt.Sprintf("s%02d", n), Port: 9001 + i}, catalog.Passing)
			}
		}
	}
	for _, c := range []struct {
		limit, instances, srv, a int
	}{{100, 5, 5, 5}, {100, 7, 7, 7}, {100, 8, 8, 8}, {100, 10, 5, 8}, {100, 25, 5, 8}, {7, 7, 7, 7}, {7, 8, 5, 7}, {7, 25, 5, 7}, {3, 8, 3, 3}} {
		s := testServer(t, m, func(s *Settings) { s.EnableTruncate, s.UDPAnswerLimit = true, c.limit })
		for qtype, want := range map[string]int{"SRV": c.srv, "A": c.a} {
			got := ask(t, s, question(fmt.Sprintf("s%02d.service.consul", c.instances), qtype), false)
			if len(got.Answer) != want || got.Truncated != (want < c.instances) {
				t.Errorf("limit %d, %s of %d instances: %d answers, TC %v", c.limit, qtype, c.instances, len(got.Answer), got.Truncated)
			}
		}
	}
}

// The answer fits only with name compression.
func TestLongNames(t *testing.T) {
	m := newMemory()
	tag := strings.Repeat("t", 60) + "." + strings.Repeat("t", 60) + "." + strings.Repeat("t", 60)
	node := m.node(&catalog.Node{Node: "n", Address: "10.0.0.1", Meta: map[string]string{"long": strings.Repeat("x", 500)}})
	m.service(node, &catalog.Instance{Service: strings.Repeat("s", 40), Tags: []string{tag}, Port: 1}, catalog.Passing)
	s := testServer(t, m, nil)
	got := ask(t, s, question(tag+"."+strings.Repeat("s", 40)+".service.consul", "A"), false)
	if len(got.Answer) != 1 || got.Truncated {
		t.Errorf("got %v", got)
	}
	got = ask(t, s, question("n.node.consul", "A"), false)
	if len(got.Answer) != 1 || len(got.Extra) != 0 {
		t.Errorf("oversized additional record: %v", got)
	}
}

// Truncated responses, mostly from the cache, spread evenly over all instances.
func TestLoadIsSpreadOverInstances(t *testing.T) {
	tier.Long(t)
	s := testServer(t, largeService(40, 0, false), func(s *Settings) { s.UDPAnswerLimit, s.NodeMetaTXT = 3, false })
	packet, _ := question("big.service.consul", "SRV").Pack()
	counts := map[string]int{}
	orders := map[string]int{}
	const rounds = 40000
	for range rounds {
		b, ok := s.respondCached(packet, false, nil)
		if !ok {
			b = s.respond(context.Background(), packet, false)
		}
		var m dns.Msg
		if err := m.Unpack(b); err != nil || len(m.Answer) != 3 || len(b) > 512 {
			t.Fatalf("%v %v", err, m.Answer)
		}
		order := ""
		for _, rr := range m.Answer {
			counts[rr.(*dns.SRV).Target]++
			order += rr.(*dns.SRV).Target
		}
		orders[order]++
	}
	for target, n := range counts {
		if share := float64(n) / (rounds * 3 / 40); share < 0.5 || share > 1.6 {
			t.Errorf("%s was returned %.2f times its share", target, share)
		}
	}
	if len(counts) != 40 || len(orders) < 40 {
		t.Errorf("%d instances in %d orders", len(counts), len(orders))
	}
}

// A million nonexistent names neither exceed the cache limits nor evict a positive entry.
func TestNegativeCacheIsBounded(t *testing.T) {
	floodNegativeCache(t, 50_000)
	t.Run("a million", func(t *testing.T) {
		tier.Slow(t)
		floodNegativeCache(t, 1_000_000)
	})
}

func floodNegativeCache(t *testing.T, names int) {
	synctest.Test(t, func(t *testing.T) { // no entry expires
		s := testServer(t, largeService(5, 0, false), nil)
		known, _ := question("big.service.consul", "A").Pack()
		s.respond(context.Background(), known, false)
		packet, _ := question("aaaaaaaa.service.consul", "A").Pack()
		for i := range names {
			copy(packet[13:21], fmt.Sprintf("%08x", i))
			w, _ := inspect(packet)
			r := &reply{rcode: dns.RcodeNameError, sources: []Freshness{&generation{}}}
			if i%100 == 0 {
				s.respond(context.Background(), packet, false)
				continue
			}
			s.cacheResponse(&w, &caller{}, &cacheEntry{reply: r, settings: s.settings.Load()}, packet)
		}
		n, negative, bytes := s.cache.size()
		if n != 1 || negative == 0 || negative > s.MaxCacheEntries/4 || bytes > s.MaxCacheBytes {
			t.Errorf("%d answers, %d negative ones, %d bytes", n, negative, bytes)
		}
	})
}

func TestPositiveCacheIsBounded(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) { // no entry expires
		s := New(Config{Lookup: largeService(200, 0, false), Datacenter: "dc1", Settings: Defaults(), MaxCacheEntries: 256, MaxCacheBytes: 1 << 20})
		for size := range uint16(2000) {
			q := question("big.service.consul", "A")
			q.SetEdns0(512+size, false)
			packet, _ := q.Pack()
			s.respond(context.Background(), packet, false)
		}
		n, _, bytes := s.cache.size()
		if n == 0 || n > 256 || bytes > 1<<20 {
			t.Errorf("%d answers, %d bytes", n, bytes)
		}
	})
}

func TestCacheEntryExpires(t *testing.T) {
	m := largeService(2, 0, false)
	s := testServer(t, m, nil)
	packet, _ := question("big.service.consul", "A").Pack()
	s.respond(context.Background(), packet, false)
	w, _ := inspect(packet)
	p := s.cache.get(w.key(nil, false))
	if !p.valid(s.settings.Load(), "", time.Now()) || p.valid(s.settings.Load(), "", time.Now().Add(cacheTTL+time.Second)) {
		t.Error("the entry does not expire after cacheTTL")
	}
}

// As in Consul, TC stays clear without enable_truncate, and a truncated SRV response loses its OPT record.
func TestTruncationWithoutTC(t *testing.T) {
	s := testServer(t, largeService(40, 0, false), func(s *Settings) { s.UDPAnswerLimit, s.NodeMetaTXT = 3, false })
	for _, c := range []struct {
		qtype   string
		size    uint16
		answers int
		hasOPT  bool
	}{{"A", 0, 3, false}, {"A", 512, 3, true}, {"A", 4096, 20, true}, {"SRV", 0, 3, false}, {"SRV", 512, 3, false}, {"SRV", 4096, 40, true}} {
		q := question("big.service.consul", c.qtype)
		if c.size > 0 {
			q.SetEdns0(c.size, false)
		}
		got := ask(t, s, q, false)
		if len(got.Answer) != c.answers || got.Truncated || (got.IsEdns0() != nil) != c.hasOPT {
			t.Errorf("%s %d: %d answers, TC %v, EDNS %v", c.qtype, c.size, len(got.Answer), got.Truncated, got.IsEdns0() != nil)
		}
	}
}

func TestAddressSelection(t *testing.T) {
	tags := map[string]string{"wan": "198.18.0.1", "wan_ipv6": "2001:db8::2", "lan_ipv4": "10.0.0.4", "lan_ipv6": "2001:db8::4"}
	some := func(tag string) string { return tags[tag] }
	none := func(string) string { return "" }
	for _, c := range []struct {
		address string
		tagged  func(string) string
		wan, v6 bool
		want    string
	}{
		{"10.0.0.1", some, false, false, "10.0.0.4"},
		{"10.0.0.1", some, false, true, "2001:db8::4"},
		{"10.0.0.1", some, true, false, "198.18.0.1"},
		{"10.0.0.1", some, true, true, "2001:db8::2"},
		{"10.0.0.1", none, true, true, "10.0.0.1"},
		{"2001:db8::1", some, false, false, "10.0.0.4"},
		{"2001:db8::1", none, false, false, "2001:db8::1"},
		{"host.example.com", none, false, true, "host.example.com"},
	} {
		qtype := dns.TypeA
		if c.v6 {
			qtype = dns.TypeAAAA
		}
		if got := newAddressSet(c.address, c.tagged, c.wan).forType(qtype); got != c.want {
			t.Errorf("%s wan %v v6 %v: got %s, want %s", c.address, c.wan, c.v6, got, c.want)
		}
	}
}

// WAN translation uses the instance's tagged WAN address and port, even if it has no LAN address of its own.
func TestInstanceOnTheWAN(t *testing.T) {
	i := &Instance{Node: &catalog.Node{Node: "n", Datacenter: "dc2", Address: "10.0.0.1", TaggedAddresses: map[string]string{"wan": "198.18.0.1"}},
		Service: Service{Port: 80, TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "198.18.0.9", Port: 8080}}}}
	for wan, want := range map[bool][]string{
		true:  {"SRV 1 1 8080 c6120009.addr.dc2.consul.", "A 198.18.0.9"},
		false: {"SRV 1 1 80 n.node.dc2.consul.", "A 10.0.0.1"},
	} {
		res := &resolution{qtype: dns.TypeSRV, owner: "web.service.dc2.consul.", settings: &Settings{TranslateWANAddrs: wan}, name: name{domain: "consul.", datacenter: "dc2"}}
		res.scope.Datacenter = "dc2"
		list := instanceList{resolution: res, seen: map[recordKey]int{}}
		list.add(i)
		got := fmt.Sprint(append(list.groups[0].answer, list.groups[0].extra...))
		for _, w := range want {
			if !strings.Contains(strings.ReplaceAll(got, "\t", " "), w) {
				t.Errorf("translated %v: %s lacks %s", wan, got, w)
			}
		}
	}
}

// size returns the number of positive and negative entries and their total cost in bytes.
func (c *responseCache) size() (n, negative, bytes int) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		n += len(s.positive.entries)
		negative += len(s.negative.entries)
		bytes += s.positive.bytes + s.negative.bytes
		s.mu.Unlock()
	}
	return n, negative, bytes
}

func TestExpiredEntriesAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Lookup: largeService(5, 0, false), Datacenter: "dc1", Settings: Defaults()})
		held := func() (bytes int) {
			for i := range s.cache.shards {
				shard := &s.cache.shards[i]
				shard.mu.Lock()
				bytes += shard.positive.bytes + shard.negative.bytes
				shard.mu.Unlock()
			}
			return bytes
		}
		for _, name := range []string{"missing.service.consul", "big.service.consul"} { // the second outlasts the first sweep
			packet, err := question(name, "A").Pack()
			if err != nil {
				t.Fatal(err)
			}
			s.respond(t.Context(), packet, false)
			if time.Sleep(sweepDelay - cacheTTL/2); held() == 0 {
				t.Fatalf("%s was not cached", name)
			}
		}
		if time.Sleep(sweepDelay); held() != 0 {
			t.Errorf("expired entries hold %d bytes", held())
		}
	})
}
