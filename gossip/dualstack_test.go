package gossip

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// A wildcard socket reports IPv4 peers in IPv6 form, which would not match an allowed IPv4 network.
func TestWildcardListensOnBothFamilies(t *testing.T) {
	tcp, udp, err := bindBoth(sockets{}, netip.MustParseAddrPort("0.0.0.0:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	defer udp.Close()
	udp.SetDeadline(time.Now().Add(time.Minute))
	for _, ip := range []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()} {
		t.Run(ip.String(), func(t *testing.T) {
			peer, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
			if err != nil {
				t.Skipf("the host lacks this address family: %v", err)
			}
			defer peer.Close()
			to := netip.AddrPortFrom(ip, addrPortOf(tcp.Addr()).Port())
			client, err := net.Dial("tcp", to.String())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			accepted, err := tcp.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer accepted.Close()
			if from := addrPortOf(accepted.RemoteAddr()).Addr(); from != ip {
				t.Errorf("connection from %s", from)
			}
			if _, err := peer.WriteToUDPAddrPort([]byte("ping"), to); err != nil {
				t.Fatal(err)
			}
			_, from, err := udp.ReadFrom(make([]byte, 16))
			if err != nil || addrPortOf(from).Addr() != ip {
				t.Fatalf("packet from %s: %v", from, err)
			}
			if _, err := udp.WriteTo([]byte("ack"), net.UDPAddrFromAddrPort(addrPortOf(from))); err != nil {
				t.Errorf("reply: %v", err)
			}
		})
	}
}
