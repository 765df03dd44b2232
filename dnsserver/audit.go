package dnsserver

import (
	"net"
	"net/netip"

	"github.com/miekg/dns"
)

// audit records an answered query if auditing is enabled and the query used an ACL token.
func (s *Server) audit(packet, out []byte, from net.Addr, token func() string) {
	audit := s.settings.Load().Audit
	if audit == nil {
		return
	}
	event := AuditEvent{Token: token(), From: from.String(), Rcode: "none"}
	if event.Token == "" {
		return
	}
	var m dns.Msg
	if m.Unpack(packet) == nil && len(m.Question) > 0 {
		event.Name, event.Type = m.Question[0].Name, dns.Type(m.Question[0].Qtype).String()
	}
	if len(out) >= headerLen {
		event.Rcode = dns.RcodeToString[int(out[3]&0x0f)]
	}
	audit(&event)
}

// auditUDP is audit for a UDP client. It avoids an allocation when auditing is disabled.
func (s *Server) auditUDP(packet, out []byte, from netip.AddrPort) {
	if s.settings.Load().Audit != nil {
		s.audit(packet, out, net.UDPAddrFromAddrPort(from), s.Token)
	}
}
