package join

import (
	"net/netip"
	"testing"
)

func TestWrongPort(t *testing.T) {
	own := netip.MustParseAddrPort("10.0.0.1:9301")
	for _, c := range []struct {
		address    string
		lan, wrong bool
	}{{"a:8300", true, true}, {"a:8302", true, true}, {"a:8301", false, true}, {"a:8301", true, false}, {"a:8302", false, false}, {"a", true, false}} {
		if err := wrongPort([]string{c.address}, own, c.lan); (err != nil) != c.wrong {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
