package httpapi

import (
	"net/http"
	"path"
	"strings"
)

// home serves paths outside /v1/: the web UI if it is enabled, and otherwise a short help text at /.
func (s *Server) home(w http.ResponseWriter, r *http.Request) {
	const uiDisabledText = "The web UI is disabled. To enable it, set ui_config.enabled = true in the agent configuration.\n"
	s.setConfiguredHeaders(w.Header())
	switch {
	case s.UI != nil && strings.HasPrefix(r.URL.Path, s.UIPath):
		s.UI.ServeHTTP(w, r)
	case s.UI != nil && (r.URL.Path == "/" || r.URL.Path+"/" == s.UIPath):
		w.Header().Set("Cache-Control", "no-store") // the UI may be disabled later
		s.redirectToUI(w, r)
	case r.URL.Path == "/":
		writeText(w, http.StatusOK, "Lictor agent: the HTTP API is at /v1/ and Prometheus metrics are at /v1/agent/metrics?format=prometheus.\n"+uiDisabledText)
	case s.UI == nil && strings.HasPrefix(r.URL.Path+"/", "/ui/"):
		writeText(w, http.StatusNotFound, uiDisabledText)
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

// setConfiguredHeaders sets the headers from http_config.response_headers.
func (s *Server) setConfiguredHeaders(h http.Header) {
	for k, v := range s.ResponseHeaders {
		if !strings.EqualFold(k, "Connection") || h.Get(k) != "close" { // see ServeConn
			h.Set(k, v)
		}
	}
}
