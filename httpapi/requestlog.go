package httpapi

import (
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// logRequest logs a finished request at debug level.
func (s *Server) logRequest(r *http.Request, start time.Time) {
	if s.Log.Enabled(r.Context(), slog.LevelDebug) {
		s.Log.Debug("Request finished", "method", r.Method, "url", redactedURL(r.URL), "from", r.RemoteAddr, "latency", time.Since(start).String())
	}
}

// redactedURL returns the path and query of u with the token hidden.
func redactedURL(u *url.URL) string {
	query := u.Query()
	if !query.Has("token") && !strings.Contains(u.RawQuery, "token") {
		return u.RequestURI()
	}
	if query.Has("token") {
		query.Set("token", "<hidden>")
	}
	return u.EscapedPath() + "?" + query.Encode()
}
