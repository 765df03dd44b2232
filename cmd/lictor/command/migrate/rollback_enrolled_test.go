package migrate

import (
	"maps"
	"strings"
	"testing"

	"lictor/agent/config"
)

func TestRollbackRefusesAnEnrolledServer(t *testing.T) {
	h := newRollbackHost(t)
	writeFile(t, config.IdentityPath("data/lictor"), "{}")
	before := h.files()
	if err := h.run(); err == nil || !strings.Contains(err.Error(), "uses enrollment") || !maps.Equal(before, h.files()) {
		t.Errorf("got %v, want a refusal that changes nothing", err)
	}
}
