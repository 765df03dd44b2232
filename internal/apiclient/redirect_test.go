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

// A redirector answers the first request with a redirect, and records the second.
type redirector struct {
	status   int
	location string
	followed *http.Request
}

func (r *redirector) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if req.Response == nil {
		http.Redirect(w, req, r.location, r.status)
	} else {
		r.followed = req
	}
	return w.Result(), nil
}

func TestRedirectTakesNoCredentialToAnotherHostOrOutOfTLS(t *testing.T) {
	for _, hop := range []struct {
		from, to string
		isSafe   bool
	}{
		{"http://agent.test", "/other", true},
		{"http://agent.test:8080", "http://AGENT.test:8500/", true},
		{"http://agent.test", "https://agent.test/", true},
		{"https://agent.test", "https://agent.test:8501/", true},
		{"https://agent.test", "http://agent.test/", false},
		{"http://agent.test", "http://login.agent.test/", false},
		{"https://agent.test", "https://other.test/", false},
	} {
		for _, status := range []int{301, 302, 303, 307, 308} {
			for _, request := range []struct {
				token, path string
				isSecret    bool
			}{{"", "/v1/kv/a", false}, {"secret", "/v1/kv/a", true}, {"", "/v1/acl/login", true}, {"", "/v1/agent/token/agent", true}} {
				proxy := &redirector{status: status, location: hop.to}
				c, err := New(Config{Address: hop.from, Token: request.token, Transport: proxy})
				if err != nil {
					t.Fatal(err)
				}
				err = c.Get(t.Context(), request.path, nil, nil)
				want := hop.isSafe || !request.isSecret
				if (proxy.followed != nil) != want || (err == nil) != want {
					t.Errorf("%+v, status %d, %+v: got %v, want that following it is %v", hop, status, request, err, want)
				}
			}
		}
	}
}

func TestRedirectTakesNoPasswordOutOfTLS(t *testing.T) {
	proxy := &redirector{status: http.StatusFound, location: "http://agent.test/"}
	c, err := New(Config{Address: "https://agent.test", User: "u", Password: "secret", Transport: proxy})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Get(t.Context(), "/v1/kv/a", nil, nil); err == nil || proxy.followed != nil {
		t.Errorf("got %v", err)
	}
}
