package local

import (
	"log/slog"
	"testing"

	"lictor/catalog"
	"lictor/health"
)

func TestSerialLastsUntilDeregistration(t *testing.T) {
	s, err := New(Config{Node: &catalog.Node{Node: "n", Address: "::1"}, Catalog: newFakeCatalog(),
		Runner: &fakeRunner{checks: map[string]health.Check{}}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	register := func(port int) uint64 {
		t.Helper()
		if err := s.RegisterService(t.Context(), &catalog.ServiceDefinition{Name: "web", Port: port}, "", true); err != nil {
			t.Fatal(err)
		}
		return s.Serial("web")
	}
	first := register(1)
	if updated := register(2); first == 0 || updated != first {
		t.Errorf("got the serial %d, and %d after an update", first, updated)
	}
	if err := s.DeregisterService(t.Context(), "web"); err != nil || s.Serial("web") != 0 {
		t.Errorf("got the serial %d after the deregistration, and the error %v", s.Serial("web"), err)
	}
	if again := register(2); again == 0 || again == first {
		t.Errorf("got the serial %d, and %d after a new registration", first, again)
	}
}
