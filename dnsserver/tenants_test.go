package dnsserver

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

var podAddress = &net.TCPAddr{IP: net.IPv4(10, 1, 2, 3), Port: 4000}

func askAs(t *testing.T, s *Server, token, name, qtype string) *dns.Msg {
	t.Helper()
	q := question(name, qtype)
	packet, _ := q.Pack()
	var m dns.Msg
	if err := m.Unpack(s.ExchangeAs(t.Context(), packet, Tenant{Token: token, From: podAddress})); err != nil {
		t.Fatal(err)
	}
	if m.Id != q.Id || len(m.Question) != 1 || m.Question[0] != q.Question[0] {
		t.Fatalf("the response to %v is %v", q, &m)
	}
	return &m
}

type withAccessor struct {
	acl.Authorizer
	id string
}

func (a withAccessor) Accessor() string { return a.id }

// resolvePods knows the anonymous token and those that start with "pod".
func resolvePods(_ context.Context, token string) (acl.Authorizer, error) {
	if token != "" && !strings.HasPrefix(token, "pod") {
		return nil, rpc.Errorf(rpc.PermissionDenied, "ACL not found")
	}
	return withAccessor{acl.AllowAll(), token}, nil
}

func TestTenantRecursesOnlyWithRealToken(t *testing.T) {
	recursor, queries := upstream(t, dns.RcodeSuccess)
	s := testServer(t, sampleCatalog(), func(s *Settings) { s.Recursors = []string{recursor} })
	check := func(token string, want int64) {
		t.Helper()
		for name, qtype := range map[string]string{
			"example.com": "A", "named.service.consul": "A", "named.service.dc1.consul": "SRV", "nhost.node.consul": "A", "9.2.0.192.in-addr.arpa": "PTR",
		} {
			before := queries.Load()
			m := askAs(t, s, token, name, qtype)
			if got := queries.Load() - before; got != want || strings.Contains(m.String(), "192.0.2.1") != (want > 0) {
				t.Errorf("token %q: %d queries to the recursor, want %d:\n%v", token, got, want, m)
			}
		}
	}
	check("", 1) // without ACLs
	enforced := false
	s.Tenants.Resolve, s.Tenants.Enforced = resolvePods, func() bool { return enforced }
	check("unknown", 1) // until another server denies by default
	enforced = true
	for range 2 {
		check("pod", 1)
		check("", 0)
		check("unknown", 0)
	}
}

func TestTenantsAreCachedApart(t *testing.T) {
	m := sampleCatalog()
	s := testServer(t, m, nil)
	s.Tenants.Resolve = resolvePods
	synctest.Test(t, func(t *testing.T) { // no entry expires
		for _, want := range []int64{1, 0} {
			for _, token := range []string{"", "pod-1", "pod-2"} {
				before := m.lookups.Load()
				if askAs(t, s, token, "n1.node.consul", "A"); m.lookups.Load()-before != want {
					t.Errorf("token %q: %d lookups, want %d", token, m.lookups.Load()-before, want)
				}
			}
		}
		packet, _ := question("n1.node.consul", "A").Pack()
		if _, ok := s.respondCached(packet, false, nil); ok {
			t.Error("the DNS port got a tenant's response")
		}
	})
}

func TestTenantsInFlightAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{}, 1)
		a.resolveAll(t)
		a.hung.Store(true)
		for range maxUDPLookups {
			go a.ExchangeAs(t.Context(), serviceQuery("job", 0), Tenant{From: podAddress})
		}
		synctest.Wait()
		if m := askAs(t, a.Server, "", "job-1.service.consul", "A"); m.Rcode != dns.RcodeRefused {
			t.Errorf("without a lookup slot: %v", m)
		}
		a.Tenants.Resolve = func(ctx context.Context, _ string) (acl.Authorizer, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		for i := range maxInFlight - maxUDPLookups {
			go a.ExchangeAs(t.Context(), serviceQuery("job", 0), Tenant{Token: fmt.Sprint(i), From: podAddress})
		}
		synctest.Wait()
		if m := askAs(t, a.Server, "", "0a000001.addr.consul", "A"); m.Rcode != dns.RcodeRefused {
			t.Errorf("above the limit: %v", m)
		}
		if len(a.udpLookups) > 0 || !hasAnswer(exchangeUDP(a.Server, serviceQuery("web", 0))) {
			t.Error("tenants crowd out the DNS port")
		}
	})
}

func TestTenantBadPackets(t *testing.T) {
	s := testServer(t, sampleCatalog(), nil)
	query := serviceQuery("web", 0)
	for _, packet := range [][]byte{query[:headerLen+2], append(query, make([]byte, maxPacket)...)} {
		if out := s.ExchangeAs(t.Context(), packet, Tenant{From: podAddress}); len(out) < headerLen || out[3]&0x0f != dns.RcodeFormatError {
			t.Errorf("%d bytes got %x, want FORMERR", len(packet), out)
		}
	}
}
