// Package ui serves the web UI: the embedded build of web/, or a custom directory. The UI uses only the HTTP API, with
// its user's token.
package ui

import (
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"strings"
)

// Config configures Handler.
type Config struct {
	Path string       // URL path prefix; "" means /ui/
	Dir  string       // directory of a custom UI; "" serves the built-in one
	Log  *slog.Logger // is told when Dir does not respond; may be nil

	Settings Settings
}

// embeddedCSP is the Content-Security-Policy of the built-in UI. It allows only same-origin resources and requests, and forbids
// turning strings into markup.
const embeddedCSP = "default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types 'none'"

// directoryCSP only forbids framing, because a custom UI may load anything.
const directoryCSP = "frame-ancestors 'none'"

// Error response bodies.
const (
	errMethod  = "method %s not allowed\n"
	errMissing = "page not found\n"
	errHung    = "the directory of the UI does not respond\n"
)

// Handler serves GET and HEAD requests for the UI, and expects the full request path. Paths under Config.Path that are not files
// get the index page, for client-side routing. Security and caching headers that are already set, for example by the agent's
// configuration, are not overwritten.
func Handler(c Config) http.Handler {
	base := Base(c.Path)
	var files http.Handler
	if c.Dir != "" {
		files = withSecurityHeaders(directoryCSP, directoryHandler(c.Dir, c.Log))
	} else {
		files = withSecurityHeaders(embeddedCSP, embeddedHandler(base, c.Settings))
	}
	return http.StripPrefix(strings.TrimSuffix(base, "/"), files)
}

// Base returns the cleaned form of a Config.Path, with a slash at both ends.
func Base(contentPath string) string {
	if contentPath == "" {
		return "/ui/"
	}
	clean := path.Clean("/" + contentPath)
	if clean == "/" {
		return clean
	}
	return clean + "/"
}

// withSecurityHeaders sets the security headers and rejects methods other than GET and HEAD.
func withSecurityHeaders(csp string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setDefaultHeader(w, "Content-Security-Policy", csp)
		setDefaultHeader(w, "X-Content-Type-Options", "nosniff")
		setDefaultHeader(w, "X-Frame-Options", "DENY")
		setDefaultHeader(w, "Referrer-Policy", "no-referrer")
		setDefaultHeader(w, "Cross-Origin-Opener-Policy", "same-origin")
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			writeText(w, http.StatusMethodNotAllowed, fmt.Sprintf(errMethod, r.Method))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// setDefaultHeader sets a header unless it is already set.
func setDefaultHeader(w http.ResponseWriter, name, value string) {
	if w.Header().Get(name) == "" {
		w.Header().Set(name, value)
	}
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	w.Write([]byte(text))
}

// setFileHeaders sets the ETag and content type. By default, a browser must revalidate its cached copy.
func setFileHeaders(w http.ResponseWriter, name, etag string) {
	setDefaultHeader(w, "Cache-Control", "no-cache")
	w.Header().Set("ETag", etag)
	w.Header().Set("Content-Type", contentType(name))
}
