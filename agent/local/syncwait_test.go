package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

// A gatedCatalog holds each write of a service until its gate is closed.
type gatedCatalog struct {
	Catalog
	gates map[string]chan struct{}
}

func (c gatedCatalog) Register(ctx context.Context, token string, r *catalog.Register) error {
	if r.Service != nil {
		<-c.gates[r.Service.ID]
	}
	return c.Catalog.Register(ctx, token, r)
}

func TestRequestWaitsOnlyForItsOwnSync(t *testing.T) {
	gates := map[string]chan struct{}{}
	running(t, func(c *Config) { c.Catalog = gatedCatalog{c.Catalog, gates} }, func(b *fixture) {
		gates["web"], gates["db"] = make(chan struct{}), make(chan struct{})
		defer close(gates["db"])
		ctx, returned := b.t.Context(), make(chan error, 3)
		wantReturned := func(want int, when string) {
			synctest.Wait()
			if len(returned) != want {
				b.t.Errorf("%d requests have returned %s, want %d", len(returned), when, want)
			}
		}
		for _, name := range []string{"web", "db"} {
			go func() {
				returned <- b.RegisterService(ctx, &catalog.ServiceDefinition{Name: name, Check: ttl(time.Hour)}, "", false)
			}()
			wantReturned(0, "before any write")
		}
		close(gates["web"])
		wantReturned(1, "after the first write")
		go func() { returned <- b.UpdateCheck(ctx, "service:web", catalog.Critical, "") }()
		wantReturned(2, "after a heartbeat that changes nothing")
	})
}
