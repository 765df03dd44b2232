package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/kv"
	"lictor/kv/history"
)

func TestKeyPaths(t *testing.T) {
	s := newLockServer(t)
	keys := &kv.Service{Log: s.log}
	rpc.Handle(&s.registry, kv.PutMethod, keys.Put)
	rpc.Handle(&s.registry, kv.DeleteMethod, keys.Delete)
	view.Handle(s.Views, kv.GetQuery, keys.Get)
	view.Handle(s.Views, kv.KeysQuery, keys.Keys)
	if _, err := s.log.Apply(t.Context(), &kv.Put{Key: "shop//color", Value: []byte("stored")}); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s)
	defer server.Close()
	for _, c := range []struct{ method, path, body, want string }{
		{"PUT", "shop//color", "blue", "true"},
		{"GET", "shop/color?raw", "", "blue"},
		{"GET", "?keys&seperator=/", "", `["shop/"]`},
		{"GET", "shop%2F%2Fcolor?raw", "", "stored"},
		{"DELETE", "shop%2F%2Fcolor", "", "true"},
		{"GET", "?keys", "", `["shop/color"]`},
		{"DELETE", "shop/./color", "", "true"},
		{"GET", "?keys", "", `[]`},
	} {
		r, err := http.NewRequest(c.method, server.URL+"/v1/kv/"+c.path, strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "consul.corp.test" // the Referer of a redirect must not trigger the browser check
		response, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || string(got) != c.want {
			t.Errorf("%s %s: got %s, %v; want %s", c.method, c.path, got, err, c.want)
		}
	}
}

func TestDeleteHonorsRecurseFalse(t *testing.T) {
	const all, others = `["app","app-dev/port","app/port"]`, `["app-dev/port","app/port"]`
	for _, c := range []struct {
		target string
		status int
		left   string
	}{
		{"app?recurse=false", 200, others},
		{"app?recurse=0", 200, others},
		{"app?recurse=False", 200, others},
		{"app?recurse=f", 200, others},
		{"app?recurse&recurse=false", 200, others},
		{"app?recurse=false&recurse=true", 200, others},
		{"app?recurse=false&cas=999", 200, all},
		{"app?recurse=false&cas=INDEX", 200, others},
		{"?recurse=false", 400, all},
		{"app//?recurse=false", 307, all},
		{"app?recurse=true&cas=INDEX", 400, all},
		{"app?recurse", 200, `[]`},
		{"app?recurse=1", 200, `[]`},
		{"app?recurse=no", 200, `[]`},
	} {
		s := newLockServer(t)
		keys := &kv.Service{Log: s.log}
		rpc.Handle(&s.registry, kv.PutMethod, keys.Put)
		rpc.Handle(&s.registry, kv.DeleteMethod, keys.Delete)
		view.Handle(s.Views, kv.GetQuery, keys.Get)
		view.Handle(s.Views, kv.KeysQuery, keys.Keys)
		send := func(method, target string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequest(method, "/v1/kv/"+target, nil))
			return w
		}
		for _, key := range []string{"app/port", "app-dev/port", "app"} {
			send("PUT", key)
		}
		index := send("GET", "app").Header().Get("X-Consul-Index")
		status := send("DELETE", strings.ReplaceAll(c.target, "INDEX", index)).Code
		if left := send("GET", "?keys").Body.String(); status != c.status || left != c.left {
			t.Errorf("DELETE %s: got %d and the keys %s, want %d and %s", c.target, status, left, c.status, c.left)
		}
	}
}

func TestPurgeHonorsRecurseFalse(t *testing.T) {
	s := newLockServer(t)
	var got *history.Purge
	rpc.Handle(&s.registry, history.PurgeMethod, func(_ context.Context, _ acl.Authorizer, p *history.Purge) (result bool, err error) {
		got = p
		return result, nil
	})
	for query, want := range map[string]bool{"": false, "recurse=false": false, "recurse=0": false, "recurse": true, "recurse=no": true} {
		got = nil
		s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("DELETE", "/v1/kv-history/revisions/app?"+query, nil))
		if got == nil || got.Recurse != want {
			t.Errorf("?%s: got %+v, want Recurse = %v", query, got, want)
		}
	}
}
