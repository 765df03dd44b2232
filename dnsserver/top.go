package dnsserver

import (
	"net/netip"

	"github.com/miekg/dns"

	"lictor/internal/top"
)

// count counts an answered query for lictor top.
func (s *Server) count(packet, out []byte, from netip.Addr, token func() string) {
	if s.Meter == nil {
		return
	}
	r := top.Request{Token: token(), Operation: "DNS"}
	if from.IsValid() {
		r.Source = from.Unmap().String()
	}
	if question, _, err := dns.UnpackDomainName(packet, headerLen); err == nil {
		switch n := parse(question, s.domains); n.kind {
		case kindService, kindConnect, kindIngress, kindVirtual:
			r.Subject = top.ServiceSubject(n.target)
		}
	}
	s.Meter.Count(&r, len(packet)+len(out))
}
