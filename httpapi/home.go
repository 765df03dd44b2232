package httpapi

import (
	"net/http"
	"path"
	"strings"
)

// home answers what is not below /v1/: the web page where there is one, and GET / with where to go from here.
func (s *Server) home(w http.ResponseWriter, r *http.Request) {
	const off = "The web UI is disabled. To enable it, set ui_config.enabled = true in the agent configuration.\n"
	s.offerHeaders(w.Header())
	switch {
	case s.UI != nil && strings.HasPrefix(r.URL.Path, s.UIPath):
		s.UI.ServeHTTP(w, r)
	case s.UI != nil && (r.URL.Path == "/" || r.URL.Path+"/" == s.UIPath):
		w.Header().Set("Cache-Control", "no-store") // the page may be switched off again
		s.redirectToUI(w, r)
	case r.URL.Path == "/":
		plain(w, http.StatusOK, "Lictor agent: the HTTP API is at /v1/ and Prometheus metrics are at /v1/agent/metrics?format=prometheus.\n"+off)
	case s.UI == nil && strings.HasPrefix(r.URL.Path+"/", "/ui/"):
		plain(w, http.StatusNotFound, off)
	default:
		unknownPath(w, r)
	}
}

// redirectToUI gives browsers a relative location, which keeps a reverse proxy's path prefix. Other clients get the
// absolute path, as in Consul.
func (s *Server) redirectToUI(w http.ResponseWriter, r *http.Request) {
	if !s.fromBrowser(r) {
		http.Redirect(w, r, s.UIPath, http.StatusMovedPermanently)
		return
	}
	dir, _ := path.Split(r.URL.Path)
	w.Header().Set("Location", "./"+strings.TrimPrefix(s.UIPath, dir))
	w.WriteHeader(http.StatusMovedPermanently)
}

// offerHeaders sets what the configuration adds to each answer.
func (s *Server) offerHeaders(h http.Header) {
	for k, v := range s.ResponseHeaders {
		h.Set(k, v)
	}
}
