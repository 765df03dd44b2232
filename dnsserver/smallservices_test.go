package dnsserver

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
	"lictor/internal/view"
)

// smallServices is a server, a client agent and services with ten instances each.
type smallServices struct {
	testing.TB
	log            state.Log
	server, client *view.Views
}

func newSmallServices(t testing.TB, services int) *smallServices {
	log, err := state.NewLocal(10, catalog.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	source := &fakeServers{Views: view.New(view.Config{Log: log, Datacenter: "dc1"})}
	source.connect()
	s := &smallServices{t, log, source.Views, view.New(view.Config{Source: source, Datacenter: "dc1"})}
	for _, v := range []*view.Views{s.server, s.client} {
		t.Cleanup(v.Stop)
		view.HandleList(v, catalog.ServiceHealthQuery, (&catalog.Service{Log: log, Datacenter: "dc1"}).ServiceHealth())
	}
	for i := range 10 * services {
		s.register(i, 80)
	}
	return s
}

func (s *smallServices) register(instance, port int) {
	r, name := webOn(instance%100), fmt.Sprint("web", instance/10)
	r.Service = &catalog.Instance{ID: name, Service: name, Port: port, Tags: []string{"v1"}, Meta: map[string]string{"version": "1"}}
	r.Checks = []*catalog.Check{{Node: r.Node, CheckID: name, ServiceID: name, Status: catalog.Passing, Output: "HTTP GET: 200 OK"}}
	applyCommand(s, s.log, r)
}

func TestQuietServiceStaysSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallServices(t, 1)
		lookup := func(v *view.Views) []Instance {
			r, err := FromViews(v, "n1", nil).Service(t.Context(), &Scope{AllowStale: true}, ServiceRequest{Name: "web0"})
			if err != nil || len(r.Value) != 10 {
				t.Fatalf("%d instances, %v", len(r.Value), err)
			}
			return r.Value
		}
		var sizes [3]int64
		for i, pause := range []time.Duration{0, time.Second, 2 * time.Minute} {
			time.Sleep(pause)
			s.register(i, 81)
			synctest.Wait()
			runtime.GC() // drops the decoded form of packed rows
			if diff := cmp.Diff(lookup(s.server), lookup(s.client)); diff != "" {
				t.Error(diff)
			}
			_, sizes[i] = s.client.Size()
		}
		if first, decoded, repacked := sizes[0], sizes[1], sizes[2]; max(first, repacked) > decoded/2 {
			t.Errorf("the cache had %d bytes at first, %d under churn and %d after a later change", first, decoded, repacked)
		}
	})
}

// BenchmarkNameMemory reports the heap that a client agent's cache holds for a name with ten instances, without a stream.
func BenchmarkNameMemory(b *testing.B) {
	const names = 300
	s := newSmallServices(b, names)
	for range b.N { // b.Loop would keep the cache alive
		client := view.New(view.Config{Source: s.client.Source, Datacenter: "dc1"})
		view.HandleList(client, catalog.ServiceHealthQuery, (&catalog.Service{}).ServiceHealth())
		for i := range names {
			if _, err := FromViews(client, "n1", nil).Service(b.Context(), &Scope{}, ServiceRequest{Name: fmt.Sprint("web", i)}); err != nil {
				b.Fatal(err)
			}
		}
		full := liveheap.Bytes()
		_, counted := client.Size()
		client.Stop()
		b.ReportMetric(float64(full-liveheap.Bytes())/names, "heap-B/name")
		b.ReportMetric(float64(counted)/names, "counted-B/name")
	}
}

// BenchmarkChurn measures a change of a service with ten instances, and a lookup on a client agent.
func BenchmarkChurn(b *testing.B) {
	services := newSmallServices(b, 1)
	s := New(Config{Lookup: FromViews(services.client, "n1", nil), Datacenter: "dc1", Settings: Defaults()})
	defer s.Stop()
	q, settings := &query{name: "web0.service.consul.", qtype: dns.TypeA}, s.settings.Load()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		r := s.resolve(b.Context(), settings, q, "")
		if len(r.groups) != 10 {
			b.Fatalf("%d records", len(r.groups))
		}
		services.register(i%10, 81+i%999)
		for r.fresh() {
			runtime.Gosched()
		}
	}
}
