package agent

import (
	"context"
	"net"
	"net/netip"
	"testing"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/testport"
)

func TestSourceAddress(t *testing.T) {
	if testport.OneLoopbackAddress() {
		t.Skip("needs more than one loopback address")
	}
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	cfg := new(config.Config)
	cfg.Node.Datacenter = "dc1"
	ends := &cfg.Network.Endpoints
	ends.Bind, ends.SerfBindWAN = netip.MustParseAddr("127.0.1.1"), netip.MustParseAddrPort("127.0.2.1:8302")
	tr := &transport{env: &env{Cfg: cfg}, network: gossip.Sockets(), certs: must(tlsconfig.Open(certsConfig(cfg)))}
	server := func(datacenter string) func(context.Context, string) (net.Conn, error) {
		return func(ctx context.Context, address string) (net.Conn, error) {
			return tr.dialServer(ctx, rpc.Target{Datacenter: datacenter, Address: address})
		}
	}
	raft := func(ctx context.Context, address string) (net.Conn, error) { return tr.dialRaft(ctx, "id", address) }
	for name, c := range map[string]struct {
		dial func(context.Context, string) (net.Conn, error)
		want string
	}{
		"RPC":                  {server(""), "127.0.1.1"},
		"own datacenter":       {server("dc1"), "127.0.1.1"},
		"Raft":                 {raft, "127.0.1.1"},
		"other datacenter":     {server("dc2"), "127.0.2.1"},
		"all interfaces":       {tr.from(netip.IPv4Unspecified()).Dial, "127.0.0.1"},
		"other address family": {tr.from(netip.IPv6Loopback()).Dial, "127.0.0.1"},
	} {
		conn := must(c.dial(t.Context(), listener.Addr().String()))
		accepted := must(listener.Accept())
		if got := accepted.RemoteAddr().(*net.TCPAddr).IP.String(); got != c.want {
			t.Errorf("%s: the connection comes from %s, want %s", name, got, c.want)
		}
		conn.Close()
		accepted.Close()
	}
}
