package config

import "testing"

// net/http takes a negative timeout as no limit, and zero as the default of some timeouts.
func TestNegativeHTTPTimeoutsReachTheServer(t *testing.T) {
	const text = `http_config { read_header_timeout = "-1s" read_timeout = "-1s" write_timeout = "-1s" idle_timeout = "-1s" }`
	h := mustLoad(t, Options{Dev: true, Fragments: []string{text}}).Config.HTTP.Config
	if max(h.ReadHeaderTimeout, h.ReadTimeout, h.WriteTimeout, h.IdleTimeout) >= 0 {
		t.Errorf("got %+v", h)
	}
}
