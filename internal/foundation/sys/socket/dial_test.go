package socket

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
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

func TestOnlyLoopbackTargetsRotatePastARefusal(t *testing.T) {
	for _, row := range []struct{ refused, targets, want string }{
		{"::1", "::1 127.0.0.1", "[127.0.0.1 ::1]"},
		{"127.0.0.1", "::ffff:127.0.0.1 ::1", "[::1 ::ffff:127.0.0.1]"},
		{"127.0.0.2", "::1 127.0.0.1", "[::1 127.0.0.1]"},
		{"fd00::1", "fd00::1 10.0.0.1", "[fd00::1 10.0.0.1]"},
		{"::1", "::1 10.0.0.1", "[::1 10.0.0.1]"},
	} {
		var targets []netip.Addr
		for text := range strings.FieldsSeq(row.targets) {
			targets = append(targets, netip.MustParseAddr(text))
		}
		if got := fmt.Sprint(rotatePast(netip.MustParseAddr(row.refused), targets)); got != row.want {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}
