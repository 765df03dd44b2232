package dnsserver

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/internal/test/kit/tier"
)

type weighted struct {
	address, status  string
	passing, warning int
}

func weightedService(instances []weighted) *memory {
	m := newMemory()
	n := m.node(&catalog.Node{Node: "n1", Address: "10.9.9.9"})
	for i, w := range instances {
		m.service(n, &catalog.Instance{ID: fmt.Sprint(i), Service: "web", Address: w.address,
			Weights: &catalog.Weights{Passing: w.passing, Warning: w.warning}}, w.status)
	}
	return m
}

const sampleSize = 10_000 // a tolerance of 3 points is six standard deviations

// sampleResponses yields sampleSize responses of at most 512 bytes to the same query.
func sampleResponses(t *testing.T, s *Server, qtype string, cached bool) iter.Seq[*dns.Msg] {
	packet, err := question("wEb.service.consul", qtype).SetEdns0(512, false).Pack()
	if err != nil {
		t.Fatal(err)
	}
	return func(yield func(*dns.Msg) bool) {
		for range sampleSize {
			response, hit := s.respondCached(packet, false, []byte{0, 0}) // TCP's length prefix
			if response = response[2:]; !hit || !cached {
				response = s.respond(t.Context(), packet, false)
			}
			var m dns.Msg
			if err := m.Unpack(response); err != nil {
				t.Fatal(err)
			}
			if !yield(&m) {
				return
			}
		}
	}
}

// firstShares returns how often each address or CNAME target comes first. It fails if a response repeats or loses an address.
func firstShares(t *testing.T, s *Server, qtype string, cached bool, answers int) map[string]float64 {
	shares := map[string]float64{}
	for m := range sampleResponses(t, s, qtype, cached) {
		distinct := map[string]bool{}
		for _, rr := range m.Answer {
			distinct[dns.Field(rr, 1)] = true
		}
		if len(m.Answer) != answers || len(distinct) != answers {
			t.Fatalf("want %d distinct answers, got %v", answers, m.Answer)
		}
		shares[dns.Field(m.Answer[0], 1)] += 1.0 / sampleSize
	}
	return shares
}

func TestWeightsDecideTheFirstAddress(t *testing.T) {
	tier.Slow(t)
	const pass, warn = catalog.Passing, catalog.Warning
	nineToOne := []weighted{{"10.0.0.1", pass, 9, 1}, {"10.0.0.2", pass, 1, 1}}
	for name, tc := range map[string]struct {
		instances []weighted
		qtype     string
		change    func(*Settings)
		answers   int
		want      map[string]float64
	}{
		"9 to 1":   {nineToOne, "A", nil, 1, map[string]float64{"10.0.0.1": 0.9, "10.0.0.2": 0.1}},
		"disabled": {nineToOne, "A", func(s *Settings) { s.UseWeights, s.AllowStale = false, false }, 2, map[string]float64{"10.0.0.1": 0.5, "10.0.0.2": 0.5}},
		"IPv6": {[]weighted{{"fd00::1", pass, 1, 1}, {"fd00::2", pass, 3, 1}, {"10.0.0.1", pass, 50, 1}}, "AAAA", nil, 1,
			map[string]float64{"fd00::1": 0.25, "fd00::2": 0.75}},
		"record limit": {[]weighted{{"10.0.0.1", pass, 1, 1}, {"10.0.0.2", pass, 1, 1}, {"10.0.0.3", pass, 8, 1}}, "A",
			func(s *Settings) { s.ARecordLimit = 2 }, 2, map[string]float64{"10.0.0.1": 0.1, "10.0.0.2": 0.1, "10.0.0.3": 0.8}},
		"warning and critical": {[]weighted{{"10.0.0.1", warn, 9, 1}, {"10.0.0.2", pass, 3, 9}, {"10.0.0.3", warn, 9, 0}, {"10.0.0.4", catalog.Critical, 9, 9}},
			"A", func(s *Settings) { s.ARecordLimit = 10 }, 2, map[string]float64{"10.0.0.1": 0.25, "10.0.0.2": 0.75}},
		"default weights": {[]weighted{{"10.0.0.1", pass, 1, 1}, {"10.0.0.2", warn, 1, 1}}, "A", nil, 2,
			map[string]float64{"10.0.0.1": 0.5, "10.0.0.2": 0.5}},
		"all zero": {[]weighted{{"10.0.0.1", warn, 9, 0}}, "A", nil, 1, map[string]float64{"10.0.0.1": 1}},
		"shared address": {[]weighted{{"10.0.0.1", pass, 2, 1}, {"10.0.0.2", pass, 1, 1}, {"10.0.0.1", pass, 2, 1}}, "A", nil, 1,
			map[string]float64{"10.0.0.1": 0.8, "10.0.0.2": 0.2}},
		"host names": {[]weighted{{"a.example", pass, 4, 1}, {"b.example", pass, 1, 1}}, "A", func(s *Settings) { s.AllowStale = false }, 1,
			map[string]float64{"a.example.": 0.8, "b.example.": 0.2}},
	} {
		for _, cached := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/cached=", cached), func(t *testing.T) {
				s := testServer(t, weightedService(tc.instances), func(s *Settings) {
					if s.UseWeights = true; tc.change != nil {
						tc.change(s)
					}
				})
				got := firstShares(t, s, tc.qtype, cached, tc.answers)
				if !slices.Equal(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(tc.want))) {
					t.Fatalf("got %v, want the addresses of %v", got, tc.want)
				}
				t.Run("shares", func(t *testing.T) {
					tier.Long(t)
					for address, share := range tc.want {
						if math.Abs(got[address]-share) > 0.03 {
							t.Fatalf("got %v, want %v", got, tc.want)
						}
					}
				})
			})
		}
	}
}

// A client chooses among the SRV records that it received, in proportion to their weights (RFC 2782).
func TestTruncatedSRVResponsesKeepTheTrafficShares(t *testing.T) {
	tier.Long(t)
	instances := []weighted{{"10.0.0.1", catalog.Passing, 171, 1}}
	for i := range 19 {
		instances = append(instances, weighted{fmt.Sprint("10.0.1.", i), catalog.Passing, 1, 1})
	}
	for _, cached := range []bool{false, true} {
		share := 0.0
		for m := range sampleResponses(t, testServer(t, weightedService(instances), func(s *Settings) { s.UDPAnswerLimit = 3 }), "SRV", cached) {
			if len(m.Answer) != 3 {
				t.Fatalf("want 3 records, got %v", m.Answer)
			}
			var heavy, total float64
			for _, rr := range m.Answer {
				w := float64(rr.(*dns.SRV).Weight)
				total += w
				if w > 1 {
					heavy = w
				}
			}
			share += heavy / total / sampleSize
		}
		if math.Abs(share-0.9) > 0.02 {
			t.Errorf("cached=%v: the instance with 90%% of the weight gets %.1f%% of the traffic", cached, 100*share)
		}
	}
}
