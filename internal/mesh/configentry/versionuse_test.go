package configentry

import "testing"

func TestUsesVersion1(t *testing.T) {
	s := newService(t)
	expect := func(step string, want bool) {
		t.Helper()
		if got := UsesVersion1(s.Log.DB().Read()); got != want {
			t.Errorf("%s: got %t, want %t", step, got, want)
		}
	}
	s.ClusterVersion = func() int { return 0 }
	s.mustWrite(t, egress("web"))
	s.mustWrite(t, webHTTP)
	expect("entries of version 0", false)
	s.ClusterVersion = nil
	s.mustWrite(t, egress("db"))
	expect("a gateway reserved a virtual IP", true)
	s.mustWrite(t, egress("web"))
	expect("the virtual IP was released", false)
	s.mustWrite(t, `{"Kind": "proxy-defaults", "Name": "global", "Config": {"Protocol": "http"}}`)
	expect("a capitalized protocol key", true)
}
