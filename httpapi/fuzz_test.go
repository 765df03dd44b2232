package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/session"
)

func fuzzRequest(method, target, body string) *http.Request {
	r := httptest.NewRequest(method, "/", strings.NewReader(body))
	r.URL = &url.URL{Path: target}
	return r
}

// No body makes a decoder panic, and a valid service definition converts to an instance.
func FuzzBodies(f *testing.F) {
	for _, seed := range []string{
		``, `null`, `{}`, `[]`, `[{"KV":{"Verb":"set","Key":"a","Value":"eA=="}}]`, `{"Name":"web","Tags":["a",null],"Check":{"TTL":"5s","Header":{"A":["b"]}}}`,
		`{"name":"a","service_id":"x","DeregisterCriticalServiceAfter":1e300,"Args":[null]}`, `{"Node":"n","Address":"a","Service":{"Service":"s","Proxy":{"Upstreams":[null],"Expose":{"Paths":[null]}}},"Checks":[null]}`,
		`{"LockDelay":-9223372036854775808,"TTL":"10s","Checks":null}`, `{"Connect":{"SidecarService":{"Connect":{"SidecarService":{}}}}}`, `{"a":` + strings.Repeat("[", 500),
	} {
		f.Add(seed)
	}
	s := &Server{Config: Config{MaxTxnSize: 1 << 20, MaxValueSize: 1 << 10, Log: slog.New(slog.DiscardHandler)}}
	f.Fuzz(func(t *testing.T, body string) {
		if d, _, err := decodeService(fuzzRequest("PUT", "/", body)); err == nil && d.Validate() == nil {
			d.Instance("n")
		}
		if d, err := decodeCheck(fuzzRequest("PUT", "/", body)); err == nil {
			d.Identity()
			d.Validate()
		}
		var register catalog.Register
		decode(fuzzRequest("PUT", "/", body), &register)
		decodeSession(fuzzRequest("PUT", "/", body), &session.Session{})
		if ops, err := (txnHandler{s}).decodeOps(fuzzRequest("PUT", "/", body)); err == nil {
			ops.ReadOnly()
		}
	})
}

// No query string causes a panic, and every response with a body has a Content-Type.
func FuzzQueries(f *testing.F) {
	for _, seed := range []string{
		"", "index=1&wait=5s", "stale&consistent", "filter=Service==%22web%22", "max_stale=1h", "ns=a", "%zz", "a;b", "near=_agent&node-meta=a:b", "pretty&cached", "passing=0&tag=a&tag=b", "cas=0&flags=1", "recurse&keys&separator=%2f", "enable=true&reason=x",
	} {
		for i := range 4 {
			f.Add(seed, uint16(i*17))
		}
	}
	s := newCatalogServer(f, acl.AllowAll())
	var paths []string
	for _, rt := range routeTable(nil) {
		if strings.HasPrefix(rt.path, "/v1/catalog/") || strings.HasPrefix(rt.path, "/v1/health/") || strings.HasPrefix(rt.path, "/v1/coordinate/") {
			paths = append(paths, rt.path)
		}
	}
	f.Fuzz(func(t *testing.T, query string, path uint16) {
		if strings.Contains(query, "index") { // a blocking query would wait
			return
		}
		r := fuzzRequest("GET", paths[int(path)%len(paths)], "")
		r.URL.RawQuery = query
		w := httptest.NewRecorder()
		s.http.Config.Handler.ServeHTTP(w, r)
		if w.Body.Len() > 0 && w.Header().Get("Content-Type") == "" {
			t.Errorf("%s?%s: %d without a Content-Type", r.URL.Path, query, w.Code)
		}
	})
}

// A watch has a limited number of distinct selectors, and none of them reads a blocked endpoint.
func FuzzWatchSelectors(f *testing.F) {
	for _, seed := range []string{
		"key=a&key=a&prefix=", "service=web&tag=a&passing&filter=Service.Port==80", "services&nodes&node=n&stale&dc=dc2",
		"checks=any&node-checks=n&service-checks=web&last-event-id=1", "key=private/a", "service=a%00b",
	} {
		f.Add(seed)
	}
	h := newWatchHandler(New(Config{Log: slog.New(slog.DiscardHandler), Rules: Rules{BlockEndpoints: []string{"/v1/kv/private"}}}))
	f.Fuzz(func(t *testing.T, query string) {
		r := fuzzRequest("GET", "/v1/watch", "")
		r.URL.RawQuery = query
		request, err := h.parse(r)
		if err != nil {
			return
		}
		names := map[string]bool{}
		for _, s := range request.Selectors {
			if names[s.Name] || strings.HasPrefix(s.Name, "key=private") {
				t.Errorf("accepted the duplicate or blocked selector %q", s.Name)
			}
			names[s.Name] = true
		}
		if len(names) == 0 || len(names) > maxSelectors {
			t.Errorf("accepted %d selectors", len(names))
		}
	})
}

// Neither the order of the directives nor their division into lines matters.
func FuzzCacheControl(f *testing.F) {
	f.Add("max-age=0", "Max-Age=30, stale-if-error=60")
	f.Add("must-revalidate", "no-cache, max-age")
	f.Add(`max-age="1"`, "stale-if-error=99999999999999999999")
	f.Fuzz(func(t *testing.T, a, b string) {
		split, splitErr := parseCacheControl(http.Header{"Cache-Control": {a, b}})
		joined, joinedErr := parseCacheControl(http.Header{"Cache-Control": {b + ", " + a}})
		if split != joined || (splitErr == nil) != (joinedErr == nil) {
			t.Errorf("two lines: %+v, %v; one line: %+v, %v", split, splitErr, joined, joinedErr)
		}
	})
}
