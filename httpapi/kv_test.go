package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/kv"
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
