package agent

import (
	"strings"
	"testing"
)

func TestBanner(t *testing.T) {
	s := start(t, t.TempDir(), "")
	s.Welcome()
	for _, want := range []string{"Node name: 'n1'\n", "Node ID: '" + s.NodeID + "'\n", "Datacenter: 'dc1' (Segment: '<all>')\n", "agent: Consul agent running!"} {
		if !strings.Contains(s.log.String(), want) {
			t.Errorf("no %q in\n%s", want, s.log.String())
		}
	}
}

func TestSelfReportsNoGRPCPort(t *testing.T) {
	s := start(t, t.TempDir(), "ports { grpc = 8502 grpc_tls = 8503 }")
	self := s.fields(s.get("/v1/agent/self"))
	debug, xds := self["DebugConfig"].(map[string]any), self["xDS"].(map[string]any)
	if debug["GRPCPort"] != -1.0 || debug["GRPCTLSPort"] != -1.0 || xds["Port"] != -1.0 {
		t.Errorf("got ports %v, %v and %v, want -1", debug["GRPCPort"], debug["GRPCTLSPort"], xds["Port"])
	}
}
