package local

import (
	"log/slog"
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/health"
)

func TestExposedChecks(t *testing.T) {
	runner := &fakeRunner{checks: map[string]health.Check{}}
	s, err := New(Config{Node: &catalog.Node{Node: "n", Address: "::1"}, Catalog: newFakeCatalog(), Runner: runner,
		ExposePorts: PortRange{100, 102}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	register := func(d *catalog.ServiceDefinition) {
		t.Helper()
		if err := s.RegisterService(t.Context(), d, "", true); err != nil {
			t.Fatal(err)
		}
	}
	proxyFor := func(name string) *catalog.ServiceDefinition {
		return &catalog.ServiceDefinition{Name: "proxy", Kind: "connect-proxy", Proxy: &catalog.Proxy{DestinationServiceName: name,
			DestinationServiceID: "web", Expose: catalog.Expose{Checks: true, Paths: []catalog.ExposePath{{ListenerPort: 100}}}}}
	}
	expect := func(id, target string, port int) {
		t.Helper()
		if d := runner.checks[id].Definition; d.HTTP+d.GRPC != target || s.CheckRow(id).ExposedPort != port {
			t.Errorf("check %s: target %s, port %d; want %s, %d", id, d.HTTP+d.GRPC, s.CheckRow(id).ExposedPort, target, port)
		}
	}
	web := &catalog.ServiceDefinition{Name: "web", Checks: []*catalog.CheckDefinition{
		{ID: "a", HTTP: "http://web/up?x=1", Interval: 1e9}, {ID: "b", GRPC: "web:9/svc", Interval: 1e9}, {ID: "c", HTTP: "http://web:8", Interval: 1e9}}}
	register(web)
	register(proxyFor("other"))
	expect("a", "http://web/up?x=1", 0)

	register(proxyFor("web"))
	register(web)
	expect("a", "http://[::1]:101/up?x=1", 101)
	expect("b", "[::1]:102/svc", 102)
	expect("c", "http://web:8", 0) // no port is left

	_, changed := s.Service("proxy")
	if err := s.DeregisterCheck(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	select {
	case <-changed:
	default:
		t.Error("the proxy's watchers were not notified")
	}
	want := []catalog.ExposePath{{ListenerPort: 101, Path: "/", LocalPathPort: 8, Protocol: "http"},
		{ListenerPort: 102, Path: "/grpc.health.v1.Health/Check", LocalPathPort: 9, Protocol: "http2"}}
	if got := s.ExposedChecks("proxy"); !slices.Equal(got, want) {
		t.Errorf("paths = %v, want %v", got, want)
	}

	if err := s.DeregisterService(t.Context(), "proxy"); err != nil {
		t.Fatal(err)
	}
	expect("b", "web:9/svc", 0)
}
