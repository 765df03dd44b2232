package local

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
)

func proxyDefinition(meta map[string]string) *catalog.ServiceDefinition {
	return &catalog.ServiceDefinition{
		Kind: catalog.ConnectProxy, Name: "proxy", Port: 21000, Meta: meta, Proxy: &catalog.Proxy{DestinationServiceName: "web"}, Check: ttl(time.Hour),
	}
}

func (b *fixture) expectMark(want bool, when string) {
	b.t.Helper()
	synctest.Wait()
	if got := b.mem.service("proxy").Meta[catalog.BuiltinProxyMeta] == catalog.BuiltinSidecar; got != want {
		b.t.Fatalf("%s: marked = %t, want %t", when, got, want)
	}
}

func TestCatalogMarksASidecarWhileABuiltinProxyRuns(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(proxyDefinition(map[string]string{"team": "a"}))
		b.expectMark(false, "before the proxy starts")
		row, changed := b.Service("proxy")
		before := b.mem.count()

		done := b.TrackBuiltinProxy("proxy")
		b.expectMark(true, "during the first query")
		for range 5 {
			done()
			time.Sleep(builtinProxyGrace - time.Second)
			done = b.TrackBuiltinProxy("proxy")
			b.TrackBuiltinProxy("proxy")() // a second proxy stops
			time.Sleep(time.Minute)
		}
		b.expectMark(true, "after several queries and full syncs")
		if got := b.mem.count() - before; got != 1 {
			t.Errorf("made %d writes, want 1", got)
		}
		if now, sameChannel := b.Service("proxy"); now != row || sameChannel != changed || len(row.Meta) != 1 {
			t.Error("the agent's registration changed")
		}

		b.register(proxyDefinition(map[string]string{"team": "b"}))
		b.expectMark(true, "after a new registration")
		done()
		time.Sleep(builtinProxyGrace)
		b.expectMark(false, "after the proxy stopped")
		if got := b.mem.service("proxy").Meta["team"]; got != "b" {
			t.Errorf("team = %q, want b", got)
		}
	})
}

func TestRejectedProxyMarkDoesNotDelayHealthChanges(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(proxyDefinition(nil))
		synctest.Wait()
		b.mem.failWith(func(_ string, r *catalog.Register, _ *catalog.Deregister) error {
			if r != nil && r.Service != nil {
				return &acl.Denial{Resource: acl.Service, Name: "web", Access: acl.Write}
			}
			return nil
		})
		defer b.TrackBuiltinProxy("proxy")()
		b.expectMark(false, "without permission")

		b.mem.mu.Lock()
		b.mem.checks["service:proxy"].Status = catalog.Passing // the next full sync finds that both entries differ
		b.mem.mu.Unlock()
		b.ServersChanged()
		synctest.Wait()
		if got := b.mem.check("service:proxy").Status; got != catalog.Critical {
			t.Errorf("status in the catalog = %s, want critical", got)
		}
	})
}

func TestSidecarWithFullMetadataIsNotMarked(t *testing.T) {
	running(t, nil, func(b *fixture) {
		meta := map[string]string{}
		for n := range catalog.MaxMetaPairs {
			meta[fmt.Sprint(n)] = ""
		}
		b.register(proxyDefinition(meta))
		defer b.TrackBuiltinProxy("proxy")()
		b.expectMark(false, "with 64 pairs")
	})
}
