package agent

import (
	"strings"
	"testing"
)

func TestBanner(t *testing.T) {
	s := start(t, t.TempDir(), "")
	s.LogStartup()
	for _, want := range []string{"Node name: 'n1'\n", "Node ID: '" + s.NodeID + "'\n", "Datacenter: 'dc1' (Segment: '<all>')\n", "agent: Consul agent running!"} {
		if !strings.Contains(s.log.String(), want) {
			t.Errorf("no %q in\n%s", want, s.log.String())
		}
	}
}
