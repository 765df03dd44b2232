package dnsserver

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A clientAgent is a DNS server and its views, and their Source: a server that can hang.
type clientAgent struct {
	*Server
	views, server *view.Views
	services      int // named web-0, web-1 and so on
	hung          atomic.Bool
	subscribes    atomic.Int64
}

func (a *clientAgent) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	if a.hung.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return a.server.Answer(ctx, q.Header, q)
}

func (a *clientAgent) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	a.subscribes.Add(1)
	if a.hung.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return a.server.Stream(ctx, q.Header, q, deliver)
}

func newClientAgent(t *testing.T, c view.Config, services int) *clientAgent {
	log, err := state.NewLocal(10, catalog.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	service := &catalog.Service{Log: log, Datacenter: "dc1"}
	for i := range services {
		name := fmt.Sprint("web-", i)
		r := &catalog.Register{Node: name, Address: "10.0.0.1", Service: &catalog.Instance{ID: name, Service: name}}
		if _, err := service.Register(t.Context(), acl.AllowAll(), r); err != nil {
			t.Fatal(err)
		}
	}
	a := &clientAgent{server: view.New(view.Config{Log: log, Datacenter: "dc1"}), services: services}
	c.Source, c.Datacenter = a, "dc1"
	a.views = view.New(c)
	for _, v := range []*view.Views{a.server, a.views} {
		t.Cleanup(v.Stop)
		view.HandleList(v, catalog.ServiceHealthQuery, service.ServiceHealth())
	}
	a.Server = testServer(t, FromViews(a.views, "n1", nil), nil)
	return a
}

func serviceQuery(prefix string, i int) []byte {
	packet, _ := question(fmt.Sprintf("%s-%d.service.consul", prefix, i), "A").Pack()
	return packet
}

func hasAnswer(response []byte) bool {
	var m dns.Msg
	return m.Unpack(response) == nil && len(m.Answer) == 1
}

// resolveAll requires an answer for each service within two seconds.
func (a *clientAgent) resolveAll(t *testing.T) {
	t.Helper()
	for i := range a.services {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		ok := hasAnswer(a.respond(ctx, serviceQuery("web", i), false)) && ctx.Err() == nil
		cancel()
		if !ok {
			t.Fatalf("web-%d does not resolve", i)
		}
	}
}

// readOthers reads n other services twice each, as the HTTP API does.
func (a *clientAgent) readOthers(t *testing.T, n int, opts view.Options) {
	for i := range 2 * n {
		if _, err := view.Read(t.Context(), a.views, catalog.ServiceHealthQuery, &opts, catalog.ServiceHealth{Service: fmt.Sprint(i / 2)}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLastKnownAnswersSurviveOtherReads(t *testing.T) {
	for name, flood := range map[string]func(*testing.T, *clientAgent){
		"plain":  func(t *testing.T, a *clientAgent) { a.readOthers(t, 150, view.Options{}) },
		"cached": func(t *testing.T, a *clientAgent) { a.readOthers(t, 150, view.Options{Cached: true}) },
		"blocking": func(t *testing.T, a *clientAgent) {
			a.readOthers(t, 150, view.Options{MinIndex: 1000, Wait: time.Second})
		},
		"unknown names": func(t *testing.T, a *clientAgent) {
			for i := range 300 {
				a.respond(t.Context(), serviceQuery("job", i/2), false)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newClientAgent(t, view.Config{MaxEntries: 40, MaxIdleStreams: 15}, 20)
				a.resolveAll(t)
				time.Sleep(time.Hour) // the subscriptions end
				flood(t, a)
				a.hung.Store(true)
				a.resolveAll(t)

				settings := Defaults()
				settings.MaxStale = time.Minute
				a.Reload(settings)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if hasAnswer(a.respond(ctx, serviceQuery("web", 0), false)) {
					t.Error("got an answer that is older than max_stale")
				}
			})
		})
	}
}

func TestLastKnownAnswersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{MaxEntries: 40, MaxIdleStreams: 1}, 100)
		a.services = 5
		for i := range 100 {
			a.respond(t.Context(), serviceQuery("web", i), false)
			if i%20 == 0 {
				a.resolveAll(t)
			}
		}
		if n, _ := a.views.Size(); n > 40 {
			t.Errorf("%d results are cached", n)
		}
		a.hung.Store(true)
		a.resolveAll(t) // the oldest entries, but not the least recently used
	})
}

func TestServicesStaySubscribedInFullCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClientAgent(t, view.Config{MaxEntries: 1500}, 1000)
		for range 2 {
			a.readOthers(t, 1000, view.Options{})
			a.resolveAll(t)
		}
		if n := a.subscribes.Load(); n != 1000 {
			t.Errorf("%d subscriptions for 1,000 services", n)
		}
	})
}
