package dnsserver

import (
	"context"
	"fmt"
	"net"
	"testing"
)

func benchPacket(b *testing.B, qtype string) (*Server, []byte) {
	b.Helper()
	s := New(Config{Lookup: largeService(5, 0, false), Datacenter: "dc1", Settings: Defaults()})
	packet, err := question("big.service.consul", qtype).Pack()
	if err != nil {
		b.Fatal(err)
	}
	s.respond(context.Background(), packet, false)
	return s, packet
}

func BenchmarkCached(b *testing.B) {
	for _, qtype := range []string{"A", "SRV"} {
		b.Run(qtype, func(b *testing.B) {
			s, packet := benchPacket(b, qtype)
			out := make([]byte, 0, 4096)
			for b.Loop() {
				if _, ok := s.respondCached(packet, false, out[:0]); !ok {
					s.respond(context.Background(), packet, false)
				}
			}
		})
	}
}

// BenchmarkBurst measures a cache miss and the 99 hits that follow it.
func BenchmarkBurst(b *testing.B) {
	for _, instances := range []int{5, 30} {
		for _, qtype := range []string{"A", "SRV"} {
			b.Run(fmt.Sprint(qtype, "/", instances), func(b *testing.B) {
				s := New(Config{Lookup: largeService(instances, 0, false), Datacenter: "dc1", Settings: Defaults()})
				packet, _ := question("big.service.consul", qtype).Pack()
				out := make([]byte, 0, 4096)
				for b.Loop() {
					s.respond(context.Background(), packet, false)
					for range 99 {
						s.respondCached(packet, false, out[:0])
					}
				}
			})
		}
	}
}

func BenchmarkCachedWithWeights(b *testing.B) {
	s, packet := benchPacket(b, "A")
	settings := Defaults()
	settings.UseWeights = true
	s.Reload(settings)
	out := make([]byte, 0, 4096)
	for b.Loop() {
		if _, ok := s.respondCached(packet, false, out[:0]); !ok {
			s.respond(context.Background(), packet, false)
		}
	}
}

func BenchmarkResolved(b *testing.B) {
	for _, qtype := range []string{"A", "SRV"} {
		b.Run(qtype, func(b *testing.B) {
			s, packet := benchPacket(b, qtype)
			for b.Loop() {
				s.respond(context.Background(), packet, false)
			}
		})
	}
}

func BenchmarkUDP(b *testing.B) {
	s, packet := benchPacket(b, "SRV")
	if err := s.Start("127.0.0.1:0"); err != nil {
		b.Fatal(err)
	}
	defer s.Stop()
	b.RunParallel(func(pb *testing.PB) {
		c, err := net.Dial("udp", s.Addrs()[0].String())
		if err != nil {
			b.Error(err)
			return
		}
		defer c.Close()
		in := make([]byte, 4096)
		for pb.Next() {
			c.Write(packet)
			if _, err := c.Read(in); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
