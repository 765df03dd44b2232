package dnsserver

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/view"
)

// exchangeUDP returns the response that a query gets without time passing, or nil.
func exchangeUDP(s *Server, packet []byte) []byte {
	response := make(chan []byte, 1)
	s.respondAsync(packet, netip.AddrPort{}, func(b []byte) { response <- b })
	synctest.Wait()
	if len(response) == 0 {
		return nil
	}
	return <-response
}

func TestCachedNamesNeedNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{MaxIdleStreams: 1}, 2) // web-1 has no subscription
		a.resolveAll(t)
		a.hung.Store(true)
		for i := range maxInFlight + 1 {
			if exchangeUDP(a.Server, serviceQuery("job", i)) != nil {
				t.Fatal("an unknown name got a response")
			}
		}
		var waiting int
		for ; waiting < maxConns-maxRecursing; waiting++ {
			response := make(chan []byte, 1)
			go func() { response <- a.Exchange(t.Context(), serviceQuery("job", 0)) }()
			if synctest.Wait(); len(response) > 0 {
				break
			}
		}
		if waiting == maxConns-maxRecursing {
			t.Error("waiting queries can hold all TCP connections")
		}
		start := time.Now()
		for i := range 2 {
			if !hasAnswer(exchangeUDP(a.Server, serviceQuery("web", i))) {
				t.Fatalf("web-%d does not resolve over UDP", i)
			}
			if !hasAnswer(a.Exchange(t.Context(), serviceQuery("web", i))) || time.Since(start) > 0 {
				t.Errorf("web-%d does not resolve at once over TCP", i)
			}
		}
	})
}

func TestCachedNamesResolveWhileTokenRefreshHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{}, 1)
		a.resolveAll(t)
		a.Resolve = func(ctx context.Context, _ string) (acl.Authorizer, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		a.resolveAll(t)
	})
}

// A server's slots can fill with lookups in an unreachable datacenter.
func TestLocalStateNeedsNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testServer(t, FromViews(newClientAgent(t, view.Config{}, 1).server, "n1", nil), nil)
		for range maxUDPLookups {
			s.udpLookups <- struct{}{}
		}
		if !hasAnswer(exchangeUDP(s, serviceQuery("web", 0))) {
			t.Error("a local service does not resolve")
		}
	})
}
