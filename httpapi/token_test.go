package httpapi

import (
	"net/http/httptest"
	"testing"
)

// Token sources have Consul's precedence, and empty ones are skipped.
func TestRequestToken(t *testing.T) {
	for _, c := range []struct{ path, header, authorization, want string }{
		{"/", "", "", ""},
		{"/", "h", "Bearer b", "h"},
		{"/", "", "Bearer b", "b"},
		{"/", "", "bearer  b ", "b"},
		{"/", "", "Basic b", ""},
		{"/?token=q", "h", "Bearer b", "q"},
		{"/?token=q", "", "", "q"},
		{"/?token=&keys", "h", "", "h"},
	} {
		r := httptest.NewRequest("GET", c.path, nil)
		r.Header.Set("X-Consul-Token", c.header)
		r.Header.Set("Authorization", c.authorization)
		if got := requestToken(r); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
