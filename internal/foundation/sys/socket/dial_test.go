package socket

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestReaches(t *testing.T) {
	for _, c := range []struct {
		source, targets string
		want            bool
	}{
		{"10.0.0.1", "10.0.0.2", true},
		{"10.0.0.1", "::ffff:192.0.2.1", true},
		{"10.0.0.1", "2001:db8::1 192.0.2.1", true},
		{"127.0.1.1", "127.0.0.1", true},
		{"2001:db8::2", "2001:db8::1", true},
		{"10.0.0.1", "2001:db8::1", false},
		{"2001:db8::1", "10.0.0.1", false},
		{"127.0.0.1", "10.0.0.1", false},
		{"10.0.0.1", "127.0.0.1", false},
		{"fe80::1%eth0", "2001:db8::1", false},
	} {
		var targets []netip.Addr
		for target := range strings.FieldsSeq(c.targets) {
			targets = append(targets, netip.MustParseAddr(target))
		}
		if got := reaches(netip.MustParseAddr(c.source), targets); got != c.want {
			t.Errorf("%s to %s: got %t", c.source, c.targets, got)
		}
	}
}

func TestUDPPrefersIPv4(t *testing.T) {
	resolved := &hostLookup{done: make(chan struct{}), earlier: []netip.Addr{netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.1")}, earlierAt: time.Now()}
	d := &Dialer{hosts: hostCache{latest: map[string]*hostLookup{"collector": resolved}}}
	conn, err := d.DialContext(t.Context(), "udp", "collector:8125")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.RemoteAddr().String(); got != "127.0.0.1:8125" {
		t.Errorf("connected to %s", got)
	}
}
