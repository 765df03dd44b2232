package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

func TestWatchRejectsRequest(t *testing.T) {
	s := New(Config{Log: slog.New(slog.DiscardHandler), Rules: Rules{BlockEndpoints: []string{"/v1/kv/private", "/v1/health/state/any"}}})
	var many strings.Builder
	for i := range maxSelectors + 1 {
		fmt.Fprintf(&many, "key=%02d&key=00&", i)
	}
	for query, want := range map[string]string{
		"":                        `400 Missing selector`,
		"key=a&prefx=b":           `400 Invalid selector "prefx=b": unknown kind`,
		"key=a&index=1":           `400 Invalid selector "index=1"`,
		"service=":                `400 Invalid selector "service": it requires a name`,
		"service=a%00b":           `400 Invalid selector "service=a\x00b"`,
		"key=%zz":                 `400 Invalid selector encoding: invalid URL escape "%zz"`,
		"nodes=a":                 `400 Invalid selector "nodes=a": it takes no value`,
		"checks=down":             `400 Invalid selector "checks=down": the state`,
		"nodes&filter=(":          `400 Invalid selector "nodes"`,
		"key=a&filter=x":          `400 ?filter does not apply`,
		"nodes&tag=a":             `400 ?tag and ?passing require`,
		"service=a&passing=maybe": `400 Invalid value for ?passing`,
		many.String():             `400 Too many selectors: "key=64" exceeds the limit of 64`,
		"prefix=private/":         `403 selector "prefix=private/": ` + blockedText,
		"checks":                  `403 selector "checks": ` + blockedText,
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/watch?"+query, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
			t.Errorf("?%s: got %s, want %s", query, got, want)
		}
	}
}

func TestWatchRejectsOversizedRegexp(t *testing.T) {
	s := New(Config{Log: slog.New(slog.DiscardHandler)})
	for selector, field := range map[string]string{"service=a": "Service.ID", "services": "ServiceID", "nodes": "Node", "node=a": "ID", "checks": "Name"} {
		filter := url.QueryEscape(field + ` matches "` + strings.Repeat("(a{1,1000})", 11) + `"`)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/watch?"+selector+"&filter="+filter, nil))
		if w.Code != 400 || !strings.Contains(w.Body.String(), "too large") {
			t.Errorf("?%s: got %d %s", selector, w.Code, w.Body)
		}
	}
}

// failingSource is a view.Source whose servers refuse every query.
type failingSource struct{ err error }

func (s failingSource) Fetch(context.Context, *view.Request) (*view.Response, error) {
	return nil, s.err
}

func (s failingSource) Subscribe(context.Context, *view.Request, func(*view.Response) error) error {
	return s.err
}

func TestWatchLetsEventSourceReconnect(t *testing.T) {
	const event = "200 retry: 2000\nevent: error\nid: 5d1c\ndata: "
	for _, c := range []struct {
		err          error
		accept, want string
	}{
		{state.ErrNoLeader, "text/event-stream", event + `{"Status":500,"Error":"selector \"key=a\": No cluster leader"}` + "\n\n"},
		{errRateLimited, "application/json, Text/Event-Stream;q=0.5", event + `{"Status":429,`},
		{state.ErrNoLeader, "*/*", `500 selector "key=a": No cluster leader`},
		{acl.ErrNotFound, "text/event-stream", `403 selector "key=a": ACL not found`},
	} {
		views := view.New(view.Config{Source: failingSource{c.err}})
		t.Cleanup(views.Stop)
		view.Handle(views, kv.GetQuery, nil)
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/watch?key=a", nil)
		r.Header.Set("Accept", c.accept)
		r.Header.Set("Last-Event-ID", "5d1c")
		New(Config{Log: slog.New(slog.DiscardHandler), Views: views}).ServeHTTP(w, r)
		isStream := w.Header().Get("Content-Type") == "text/event-stream"
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, c.want) || isStream != (w.Code == 200) {
			t.Errorf("%v with Accept %s: got %q as %s, want %q", c.err, c.accept, got, w.Header().Get("Content-Type"), c.want)
		}
	}
}
