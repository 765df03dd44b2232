package dnsserver

import (
	"context"
	"net"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/acl"
)

// maxTenantToken limits what a token adds to the response cache. No real token is as long.
const maxTenantToken = 256

// Tenants configures the queries of clients that bring their own ACL token.
type Tenants struct {
	// Resolve returns the permissions of a client's token. It is nil if ACLs are disabled.
	Resolve func(ctx context.Context, token string) (acl.Authorizer, error)
	// Enforced, if set, reports whether ACLs are enabled for now. While they are not, Resolve is ignored.
	Enforced func() bool
	// Allow counts a query from an IP address against the rate limits. Nil allows all.
	Allow func(source string) bool
}

// resolver returns Resolve, or nil while ACLs are disabled.
func (t Tenants) resolver() func(context.Context, string) (acl.Authorizer, error) {
	if t.Enforced != nil && !t.Enforced() {
		return nil
	}
	return t.Resolve
}

// A Tenant is a client with its own ACL token, such as a pod with consul-dataplane.
type Tenant struct {
	Token string // "" is the anonymous token
	From  net.Addr
	TCP   bool // false applies UDP's size limits
}

// ExchangeAs answers a tenant's packed query. It never uses Config.Token, and with ACLs it uses the recursors only for a real token.
// A query above any limit gets REFUSED. The result is nil only if the packet is no query.
func (s *Server) ExchangeAs(ctx context.Context, packet []byte, t Tenant) []byte {
	if !isQuery(packet) {
		return nil
	}
	if s.Tenants.resolver() == nil {
		t.Token = ""
	}
	ctx = withClient(ctx, t.From)
	from := clientAddr(ctx).Unmap()
	var out []byte
	switch {
	case len(packet) > maxPacket:
		out = errorResponse(packet, dns.RcodeFormatError)
	case len(t.Token) > maxTenantToken, s.Tenants.Allow != nil && !s.Tenants.Allow(from.String()):
		out = rejection(packet, dns.RcodeRefused)
	default:
		out = s.respondToTenant(ctx, packet, &caller{token: t.Token, settings: s.settings.Load(), tcp: t.TCP, tenant: true})
	}
	token := func() string { return t.Token }
	s.audit(packet, out, t.From, token)
	s.count(packet, out, from, token)
	return out
}

func (s *Server) respondToTenant(ctx context.Context, packet []byte, c *caller) []byte {
	restricted := s.withoutRecursors.Load()
	if w, ok := inspect(packet); ok && w.plain {
		p, now := s.cache.get(c.key(make([]byte, 0, keyLen+maxTenantToken), &w)), time.Now()
		if p != nil && (p.valid(c.settings, c.token, now) || p.valid(restricted, c.token, now)) {
			return s.appendCached(nil, &w, p, now)
		}
	}
	select {
	case s.tenantsInFlight <- struct{}{}:
		defer func() { <-s.tenantsInFlight }()
	default:
		return rejection(packet, dns.RcodeRefused)
	}
	resolve := s.Tenants.resolver()
	c.authorizer = authorizerOf(ctx, resolve, c.token)
	if resolve != nil && (c.authorizer == nil || c.authorizer.Accessor() == "") {
		c.settings = restricted
	}
	if out := s.respondTo(ctx, packet, c); out != nil {
		return out
	}
	return rejection(packet, dns.RcodeServerFailure)
}

// rejection is errorResponse with the question, without which some resolvers ignore a response.
func rejection(packet []byte, rcode byte) []byte {
	out := errorResponse(packet, rcode)
	if w, ok := inspect(packet); ok {
		out[5] = 1 // QDCOUNT
		out = append(out, packet[headerLen:w.end]...)
	}
	return out
}
