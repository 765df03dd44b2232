package gossip

import (
	"net"
	"net/netip"
	"testing"
)

// RPC connections depend on a socket option that Multipath TCP may ignore.
func TestListenerUsesPlainTCP(t *testing.T) {
	l, err := Sockets().Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var d net.Dialer
	d.SetMultipathTCP(true)
	conn, err := d.DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if multipath, err := conn.(*net.TCPConn).MultipathTCP(); multipath || err != nil {
		t.Errorf("Multipath TCP: %t, %v", multipath, err)
	}
}
