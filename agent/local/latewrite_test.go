package local

import (
	"context"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A frozen server can apply a write long after the agent has given up on it and has synced a newer status.
func TestLateWriteIsRepairedSoon(t *testing.T) {
	lostConnection := rpc.Errorf(rpc.CodeOf(state.ErrOutcomeUnknown), "lost connection to the server")
	for _, failure := range []error{state.ErrOutcomeUnknown, lostConnection, context.DeadlineExceeded} {
		t.Run(failure.Error(), func(t *testing.T) {
			running(t, noFullSync, func(b *fixture) {
				b.register(&catalog.ServiceDefinition{Name: "shop", Check: httpCheck()})
				var late *catalog.Register
				b.mem.failWith(func(_ string, r *catalog.Register, _ *catalog.Deregister) error {
					if r == nil {
						return nil
					}
					late = r
					return failure
				})
				b.runner.report("service:shop", catalog.Passing, "")
				time.Sleep(100 * time.Millisecond)
				b.mem.failWith(nil)
				b.runner.report("service:shop", catalog.Critical, "")
				time.Sleep(time.Minute)
				b.wantInCatalog(catalog.Critical, "service:shop")

				b.must(b.mem.Register(t.Context(), "", late))
				time.Sleep(2 * lateWriteInterval)
				b.wantInCatalog(catalog.Critical, "service:shop")

				time.Sleep(lateWriteWindow)
				b.mem.mu.Lock()
				before := b.mem.reads
				b.mem.mu.Unlock()
				time.Sleep(time.Hour)
				b.mem.mu.Lock()
				defer b.mem.mu.Unlock()
				if b.mem.reads != before {
					t.Errorf("%d more full syncs after the window", b.mem.reads-before)
				}
			})
		})
	}
}
