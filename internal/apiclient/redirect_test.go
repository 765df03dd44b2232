package apiclient

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRedirectNeverTurnsAWriteIntoARead(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Write([]byte(`"` + r.Method + " " + string(body) + `"`))
	}))
	defer agent.Close()
	for status, keepsMethod := range map[int]bool{301: false, 302: false, 303: false, 307: true, 308: true} {
		proxy := httptest.NewServer(http.RedirectHandler(agent.URL+"/v1/x", status))
		defer proxy.Close()
		c, err := New(Config{Address: proxy.URL})
		if err != nil {
			t.Fatal(err)
		}
		for method, body := range map[string]string{"GET": "", "PUT": "value", "POST": "value", "DELETE": ""} {
			var got string
			err := c.Call(t.Context(), Request{Method: method, Path: "/v1/x", Body: strings.NewReader(body)}, &got)
			if keepsMethod || method == "GET" {
				if err != nil || got != method+" "+body {
					t.Errorf("%s after %d: got %q, %v", method, status, got, err)
				}
			} else if err == nil || !strings.Contains(err.Error(), "redirect to "+agent.URL) {
				t.Errorf("%s after %d: got %q, %v; want an error that names the target", method, status, got, err)
			}
		}
	}
}

func TestRedirectLoopEnds(t *testing.T) {
	proxy := httptest.NewServer(http.RedirectHandler("/v1/x", http.StatusTemporaryRedirect))
	defer proxy.Close()
	if _, err := get(t, Config{Address: proxy.URL}, "/v1/x", nil); err == nil || !strings.Contains(err.Error(), "stopped after 10 redirects") {
		t.Errorf("got %v", err)
	}
}
