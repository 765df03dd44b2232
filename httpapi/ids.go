package httpapi

import (
	"net/http"
	"strings"

	"lictor/internal/foundation/keypath"
	"lictor/internal/rpc"
)

// isRegistryPath reports whether a path belongs to the endpoints of an agent's services and checks. Their IDs are registered in
// a request body, so they can be any text.
func isRegistryPath(path string) bool {
	return strings.HasPrefix(path, "/v1/agent/service/") || strings.HasPrefix(path, "/v1/agent/check/") ||
		strings.HasPrefix(path, "/v1/agent/health/service/id/")
}

// acceptsUnprintable reports whether a request is exempt from the filter for unprintable characters. These requests create no
// names, and are the only way to remove their objects.
func acceptsUnprintable(r *http.Request) bool {
	return isRegistryPath(r.URL.Path) || (r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/v1/config/"))
}

// literalIDHandlers returns, by path prefix, the handlers for a PUT request whose service or check ID makes the path non-canonical.
// Most clients do not escape the slashes of an ID such as a URL. The handlers redirect only if the literal ID is not registered.
func (s *Server) literalIDHandlers(routes []route) map[string]http.Handler {
	handlers := map[string]http.Handler{}
	for _, rt := range routes {
		handle := rt.handlerOf(put)
		if handle == nil || !isRegistryPath(rt.path) || !strings.HasSuffix(rt.path, "/") {
			continue
		}
		literal := on(rt.path, bind(put, func(w http.ResponseWriter, r *http.Request) (any, error) {
			value, err := handle(w, r)
			if err != nil && rpc.CodeOf(err) == rpc.NotFound {
				s.redirect(w, r)
				return written, nil
			}
			return value, err
		}))
		handlers[rt.path] = s.wrap(&literal)
	}
	return handlers
}

// serveNonCanonical serves a request whose path has a redirectTarget.
func (s *Server) serveNonCanonical(w http.ResponseWriter, r *http.Request) {
	if path := r.URL.EscapedPath(); keypath.Widens(path) && changesPrefix(r, s.redirectTarget(path)) {
		s.setConfiguredHeaders(w.Header())
		s.fail(w, r, badRequest("The prefix would select its parent folder: check for an empty variable or an extra slash"))
		return
	}
	for prefix, h := range s.literalIDs {
		if r.Method == http.MethodPut && strings.HasPrefix(r.URL.EscapedPath(), prefix) {
			h.ServeHTTP(w, r)
			return
		}
	}
	s.redirect(w, r)
}

// changesPrefix reports whether a request to a canonical path changes all keys under a prefix, or their history.
func changesPrefix(r *http.Request, path string) bool {
	if strings.HasPrefix(path, "/v1/kv-history/settings/") {
		return !isRead(r)
	}
	return r.Method == http.MethodDelete && strings.HasPrefix(path, "/v1/kv") && deletesTree(parameters(r))
}
