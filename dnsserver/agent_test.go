package dnsserver

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view"
)

// fakeServers is a client agent's view.Source that can be disconnected.
type fakeServers struct {
	*view.Views
	cancel  atomic.Pointer[context.CancelFunc] // cancels the subscription; nil while disconnected
	fetches atomic.Int64
}

var errUnreachable = errors.New("servers unreachable")

func (s *fakeServers) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	s.fetches.Add(1)
	if s.cancel.Load() == nil {
		return nil, errUnreachable
	}
	return s.Views.Answer(ctx, q.Header, q)
}

func (s *fakeServers) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if old := s.cancel.Load(); old == nil || !s.cancel.CompareAndSwap(old, &cancel) {
		return errUnreachable
	}
	return s.Views.Stream(ctx, q.Header, q, deliver)
}

func (s *fakeServers) disconnect() { (*s.cancel.Swap(nil))() }

func (s *fakeServers) connect() { s.cancel.Store(new(context.CancelFunc)) }

// A client agent serves its cached views while the servers are unreachable, up to max_stale, and catches up when they return.
func TestClientAgentDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, err := state.NewLocal(10, catalog.Tables()...)
		if err != nil {
			t.Fatal(err)
		}
		service := &catalog.Service{Log: log, Datacenter: "dc1"}
		source := &fakeServers{Views: view.New(view.Config{Log: log, Datacenter: "dc1"})}
		source.connect()
		agent := view.New(view.Config{Source: source, Datacenter: "dc1"})
		for _, v := range []*view.Views{source.Views, agent} {
			defer v.Stop()
			view.HandleList(v, catalog.ServiceHealthQuery, service.ServiceHealth())
		}
		settings := Defaults()
		settings.AllowStale, settings.MaxStale = true, time.Hour
		s := New(Config{Lookup: FromViews(agent, "n1", nil), Datacenter: "dc1", Settings: settings})
		defer s.Stop()
		s.HasServers = func() bool { return source.cancel.Load() != nil }
		register := func(node, address string) {
			t.Helper()
			r := &catalog.Register{Node: node, Address: address, Service: &catalog.Instance{ID: "web", Service: "web", Port: 80}}
			if _, err := service.Register(t.Context(), acl.AllowAll(), r); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		expect := func(answers int, status string) {
			t.Helper()
			got := responseLines(ask(t, s, question("web.service.consul", "A"), false))
			if len(got) != answers+1 || got[0] != status {
				t.Errorf("got %v, want %d answers", got, answers)
			}
		}
		register("n1", "10.0.0.1")
		for range 100 {
			expect(1, "NOERROR aa")
		}
		if n := source.fetches.Load(); n != 0 {
			t.Errorf("%d fetches from the servers, want 0", n)
		}
		register("n2", "10.0.0.2")
		expect(2, "NOERROR aa")
		source.disconnect()
		synctest.Wait()
		register("n3", "10.0.0.3")
		for range 50 {
			expect(2, "NOERROR aa")
			time.Sleep(time.Minute)
		}
		source.connect()
		time.Sleep(10 * time.Second)
		expect(3, "NOERROR aa")
		source.disconnect()
		time.Sleep(2 * time.Hour)
		expect(0, "SERVFAIL aa")
	})
}
