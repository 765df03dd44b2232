package cluster

import (
	"net/netip"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/enrollment"
)

func TestCreateAdvisesOnlyAReachableAddress(t *testing.T) {
	for address, want := range map[string]string{"127.0.0.1": "-bind", "10.0.0.1": "-token-file=FILE 10.0.0.1."} {
		var out strings.Builder
		console := &cli.Console{Out: &out, Getenv: func(string) string { return "" }}
		cmd := createCommand{host: &host{console: console, config: new(config.Config)}, outputDir: t.TempDir()}
		endpoints := &cmd.config.Network.Endpoints
		endpoints.Advertise, endpoints.RPCAdvertise = netip.MustParseAddr(address), netip.MustParseAddrPort(address+":8300")
		if err := cmd.writeOutputs(new(enrollment.Founding)); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: want %q, got %s (%v)", address, want, &out, err)
		}
	}
}
