package stream

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
)

// A lateLog commits each command, but then reports a timeout.
type lateLog struct{ state.Log }

func (l lateLog) Apply(ctx context.Context, c state.Command) (any, error) {
	must(l.Log.Apply(ctx, c))
	return nil, context.DeadlineExceeded
}

func newRoutingLog(t *testing.T) state.Log {
	log := must(state.NewLocal(1, slices.Concat(catalog.Tables(), configentry.Tables(), peering.Tables(), peering.MeshTables())...))
	entry := must(configentry.Parse(configentry.Form{"Kind": "mesh", "Peering": map[string]any{"PeerThroughMeshGateways": true}}))
	must(log.Apply(t.Context(), &configentry.Put{Entry: *entry}))
	return log
}

func TestRouteIsRemovedAfterItsWriteTimedOut(t *testing.T) {
	log := newRoutingLog(t)
	m := &Manager{Log: lateLog{log}, Logger: slog.New(slog.DiscardHandler)}
	err := m.Redeem(t.Context(), &peering.Peering{Name: "far", Mesh: true, PeerServerAddresses: []string{"server:1"}}, "token", "stream")
	if routes := slices.Collect(peering.Routes.All(log.DB().Read())); err == nil || len(routes) > 0 {
		t.Errorf("got %v, and %d routes remain", err, len(routes))
	}
}

func TestNewLeaderRemovesRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newRoutingLog(t)
		must(log.Apply(t.Context(), &peering.SetRoute{Route: peering.Route{ID: "id", Addresses: []string{"server:1"}}}))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go (&Manager{Log: log}).Run(ctx)
		synctest.Wait()
		if peering.Routes.Get(log.DB().Read(), "id") != nil {
			t.Error("the route of an earlier leader remains")
		}
	})
}
