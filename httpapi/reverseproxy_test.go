package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWriteThroughProxyThatRewritesHost(t *testing.T) {
	for _, c := range []struct {
		origin, site, forwarded, cors string
		allowed                       bool
	}{
		{"https://other.example", "same-origin", "", "", true},
		{"http://ui.example:81", "", "ui.example:81", "", true},
		{"http://ui.example", "", "ui.example, inner", "", true},
		{"http://ui.example", "", "", "", false},
		{"http://other.example", "", "ui.example", "", false},
		{"http://other.example", "", "other.example", "", false}, // DNS rebinding
		{"http://192.0.2.1", "", "192.0.2.1", "*", false},        // CORS may let a page set the header
		{"https://other.example", "same-site", "ui.example", "", false},
		{"null", "", "", "", false},
	} {
		s := &Server{Config: Config{Hosts: Hosts{Allowed: []string{"ui.example"}}}}
		if c.cors != "" {
			s.ResponseHeaders = map[string]string{"Access-Control-Allow-Origin": c.cors}
		}
		r := &http.Request{Method: "PUT", Host: "127.0.0.1:8500",
			Header: http.Header{"Origin": {c.origin}, "Sec-Fetch-Site": {c.site}, "X-Forwarded-Host": {c.forwarded}}}
		if err := s.checkBrowser(r); (err == nil) != c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestBrowserRedirectKeepsProxyPrefix(t *testing.T) {
	s := &Server{Config: Config{UI: http.NotFoundHandler(), UIPath: "/a/b/"}}
	for target, want := range map[string]string{"/": "./a/b/", "/a/b": "./b/"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", target, nil)
		r.Header.Set("Sec-Fetch-Site", "none")
		s.home(w, r)
		if got := w.Header().Get("Location"); got != want {
			t.Errorf("%s redirects to %q, want %q", target, got, want)
		}
	}
}
