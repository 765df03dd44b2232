package clusterreg

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
)

// A stalledLog gives up on its first write, which commits before the next one.
type stalledLog struct {
	state.Log
	writes  int
	pending state.Command
}

func (l *stalledLog) Apply(ctx context.Context, c state.Command) (any, error) {
	if l.writes++; l.writes == 1 {
		l.pending = c
		return nil, state.ErrOutcomeUnknown
	}
	l.commit(ctx)
	return l.Log.Apply(ctx, c)
}

func (l *stalledLog) commit(ctx context.Context) {
	if l.pending != nil {
		_, _ = l.Log.Apply(ctx, l.pending)
		l.pending = nil
	}
}

func TestHeartbeatOutlastsExpiryWithUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistrar(t)
		check := ttlCheck("web", catalog.Passing)
		check.TTL = catalog.Duration(30 * time.Second)
		request := NewRegister(&catalog.ServiceDefinition{ID: "web", Name: "web", Address: "192.0.2.1", Checks: []*catalog.CheckDefinition{check}}, false)
		if err := r.prepare(request); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Service.Log.Apply(t.Context(), request); err != nil {
			t.Fatal(err)
		}
		log := &stalledLog{Log: r.Service.Log}
		ttls := NewTTLs(TTLConfig{Log: log, Logger: r.TTLs.Logger, DiscardOutput: func() bool { return false }})
		ttls.reset(map[string]*timer{})
		beat := func() {
			if err := ttls.heartbeat(t.Context(), &Heartbeat{CheckID: "web", Status: catalog.Passing}); err != nil {
				t.Fatal(err)
			}
		}
		row := func() *catalog.Check { return catalog.FindCheck(log.DB().ReadUnwatched(), Node, "web") }

		beat()
		if _, err := ttls.write(t.Context(), []write{ttls.timers[key("web")].beginWrite(row().Result(catalog.Critical, "expired"))}); err == nil {
			t.Fatal("the expiry was written")
		}
		beat()
		log.commit(t.Context())
		if got := row().Status; got != catalog.Passing {
			t.Errorf("the check is %s after an acknowledged heartbeat", got)
		}
		writes := log.writes
		if beat(); log.writes != writes {
			t.Error("a later heartbeat was written, although it changed nothing")
		}
	})
}
