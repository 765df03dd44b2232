package agent

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"lictor/httpapi"
)

// No path or query string makes a GET route panic or return invalid JSON.
func FuzzReads(f *testing.F) {
	placeholder := regexp.MustCompile(`\{\w+\}`)
	for _, e := range httpapi.Endpoints() {
		for _, o := range e.Operations["GET"] {
			query := ""
			for _, p := range o.Params {
				if p.IsRequired {
					query += p.Name + "=web&"
				} else {
					query += p.Name + "_=1&" // ignored until a mutation deletes the underscore
				}
			}
			f.Add(placeholder.ReplaceAllString(e.Path+o.Path, "web"), query)
		}
	}
	s := start(f, f.TempDir(), `acl { enabled = true tokens { initial_management = "`+management+`" default = "`+management+`" } }`)
	s.put("/v1/kv-history/settings/web", "{}")
	s.put("/v1/kv/web", "v")
	s.put("/v1/agent/service/register", `{"Name": "web", "Tags": ["a"], "Check": {"TTL": "1h"}}`)
	s.put("/v1/session/create", `{"NodeChecks": []}`)
	f.Fuzz(func(t *testing.T, path, query string) {
		if !strings.HasPrefix(path, "/v1/") {
			return
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond) // ends streams and blocking queries
		defer cancel()
		r, w := httptest.NewRequestWithContext(ctx, "GET", s.url("/"), nil), httptest.NewRecorder()
		r.URL.Path, r.URL.RawQuery = path, query
		defer func() {
			if p := recover(); p != nil && (p != any(http.ErrAbortHandler) || ctx.Err() == nil) {
				panic(p)
			}
		}()
		s.Handler().ServeHTTP(w, r)
		if ctx.Err() == nil && w.Body.Len() > 0 && w.Header().Get("Content-Type") == "application/json" && !json.Valid(w.Body.Bytes()) {
			t.Errorf("%s: invalid JSON with status %d: %s", r.URL, w.Code, w.Body)
		}
	})
}
