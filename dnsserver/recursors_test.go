package dnsserver

import (
	"net"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/testport"
)

// faultyRecursor answers with one address. Over UDP, mangle changes the encoded response.
func faultyRecursor(t *testing.T, mangle func(packet []byte) []byte) string {
	t.Helper()
	address := testport.Addr(t)
	for _, network := range []string{"udp", "tcp"} {
		up, done := make(chan struct{}), make(chan error, 1)
		d := &dns.Server{Addr: address, Net: network, NotifyStartedFunc: func() { close(up) }, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, m *dns.Msg) {
			r := new(dns.Msg).SetReply(m)
			r.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: m.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(192, 0, 2, 1)}}
			packet, _ := r.Pack()
			if network == "udp" {
				packet = mangle(packet)
			}
			w.Write(packet)
		})}
		go func() { done <- d.ListenAndServe() }()
		select {
		case <-up:
		case err := <-done:
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Shutdown(); <-done })
	}
	return address
}

func TestRecursorResponsesWithoutBody(t *testing.T) {
	const tc = 0x02
	bare := func(flags, rcode byte) func([]byte) []byte {
		return func(p []byte) []byte { return append([]byte{p[0], p[1], p[2] | flags, rcode}, make([]byte, 8)...) }
	}
	for _, tt := range []struct {
		name      string
		mangle    func([]byte) []byte
		rcode     int
		truncated bool
	}{
		{"truncated to the header", bare(tc, 0), dns.RcodeSuccess, true},
		{"truncated inside a record", func(p []byte) []byte { p[2] |= tc; return p[:len(p)-2] }, dns.RcodeSuccess, true},
		{"corrupt", func(p []byte) []byte { return p[:len(p)-2] }, dns.RcodeServerFailure, false},
		{"success without a question", bare(0, 0), dns.RcodeServerFailure, false},
		{"server failure", bare(0, dns.RcodeServerFailure), dns.RcodeServerFailure, false},
		{"name error", bare(0, dns.RcodeNameError), dns.RcodeNameError, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			settings := Defaults()
			settings.Recursors = []string{faultyRecursor(t, tt.mangle)}
			s := New(Config{Lookup: sampleCatalog(), Datacenter: "dc1", Settings: settings})
			defer s.Stop()
			for _, edns := range []bool{false, true} {
				m := new(dns.Msg).SetQuestion("example.test.", dns.TypeA)
				if edns {
					m.SetEdns0(1232, false)
				}
				r := ask(t, s, m, false)
				if r.Rcode != tt.rcode || r.Truncated != tt.truncated || len(r.Question) != 1 || (r.IsEdns0() != nil) != edns {
					t.Errorf("with EDNS %t: %v", edns, r)
				}
			}
			if r := ask(t, s, question("named.service.consul", "A"), false); tt.truncated && len(r.Answer) != 2 {
				t.Errorf("a service whose address is a host name: %v", r)
			}
		})
	}
}
