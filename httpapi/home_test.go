package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/foundation/telemetry"
)

func TestHome(t *testing.T) {
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("page")) })
	metrics, err := telemetry.New(telemetry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		ui           http.Handler
		path, target string
		status       int
		location     string
		body         string
	}{
		{nil, "", "/", 200, "", "ui_config.enabled"},
		{nil, "", "/ui/dc1/services", 404, "", "ui_config.enabled"},
		{nil, "", "/ui", 404, "", "ui_config.enabled"},
		{nil, "", "/uix", 404, "", "Invalid URL path"},
		{nil, "", "/v1", 404, "", "Invalid URL path"},
		{nil, "", "/v1//nothing", 307, "/v1/nothing", ""},
		{nil, "", "/v1/kv/%01", 400, "", ""},
		{page, "/v1/ui/", "/v1/ui/x", 200, "", "page"},
		{page, "/v1/ui/", "/v1/nothing", 404, "", "Invalid URL path"},
		{page, "/ui/", "/", 301, "/ui/", ""},
		{page, "/ui/", "/ui", 301, "/ui/", ""},
		{page, "/ui/", "/ui/", 200, "", "page"},
		{page, "/ui/", "/ui/dc1/kv/a", 200, "", "page"},
		{page, "/ui/", "/uix", 404, "", "Invalid URL path"},
		{page, "/", "/", 200, "", "page"},
		{page, "/", "/v1/nothing", 404, "", "Invalid URL path: not a recognized"},
		{page, "/v1/", "/v1/nothing", 404, "", "Invalid URL path: not a recognized"},
	} {
		s := New(Config{UI: c.ui, UIPath: c.path, Metrics: metrics, ResponseHeaders: map[string]string{"X-Own": "yes"}})
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, c.target, nil))
		if w.Code != c.status || w.Header().Get("Location") != c.location || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%s with %q: %d %q %q", c.target, c.path, w.Code, w.Header().Get("Location"), w.Body)
		}
		if w.Header().Get("X-Own") != "yes" {
			t.Errorf("%s: the configured headers are missing", c.target)
		}
	}
}

// As in Consul, a non-canonical path redirects to the canonical one.
func TestRedirectToCanonicalPath(t *testing.T) {
	metrics, err := telemetry.New(telemetry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Metrics: metrics})
	for from, to := range map[string]string{
		"/v1/kv": "/v1/kv/", "/v1/kv?keys&separator=/": "/v1/kv/?keys&separator=/", "/v1//kv/a%2F%2Fb/./c//": "/v1/kv/a%2F%2Fb/c/",
		"/v1/catalog/x/../nodes": "/v1/catalog/nodes", "//": "/", "/v1/nothing": "", "/v1/nothing/": "", "/": "",
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodPut, from, nil))
		if got := w.Header().Get("Location"); got != to || (w.Code == http.StatusTemporaryRedirect) != (to != "") {
			t.Errorf("%s: %d to %q, want %q", from, w.Code, got, to)
		}
	}
}

func TestRecursiveDeleteWithEmptyLastSegment(t *testing.T) {
	s := New(Config{Log: slog.New(slog.DiscardHandler)})
	for request, want := range map[string]int{
		"DELETE /v1/kv/app///?recurse=":     400,
		"DELETE /v1/kv//?recurse":           400,
		"DELETE //v1/kv/app//?recurse":      400,
		"DELETE /v1/kv/app/./?recurse":      400,
		"DELETE /v1/kv/app/x/..?recurse":    400,
		"DELETE /v1/kv/app//?recurse=false": 307,
		"DELETE /v1/kv/app//":               307,
		"DELETE /v1/kv/app//a/?recurse":     307,
		"DELETE /v1/kv//app%2F%2F?recurse":  307,
		"DELETE /v1/kv?recurse":             307,
		"DELETE /v1/query/a//?recurse":      307,
		"GET /v1/kv/app//?recurse":          307,
		"PUT /v1/kv/app//?recurse":          307,
	} {
		method, target, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(method, target, nil))
		if w.Code != want {
			t.Errorf("%s: status %d, want %d", request, w.Code, want)
		}
	}
}

func TestNoRouteChangesTheParentOfAPrefix(t *testing.T) {
	s := New(Config{Log: slog.New(slog.DiscardHandler)})
	checked := 0
	for _, rt := range routeTable(nil) {
		for _, b := range rt.bindings {
			takesPrefix := declaredParameters(b.operations)["recurse"] || b.operations[0].Path == "{prefix}"
			if b.method == get || !takesPrefix {
				continue
			}
			checked++
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequest(b.method, rt.path+"app//?recurse", nil))
			if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "parent folder") {
				t.Errorf("%s %s: %d %s", b.method, rt.path, w.Code, w.Body)
			}
		}
	}
	if checked == 0 {
		t.Error("no route takes a prefix")
	}
}
