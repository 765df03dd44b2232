package health

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

func TestOutputHidesCredentials(t *testing.T) {
	closed := closedAddr(t)
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "http://"+closed+"/?"+r.URL.RawQuery, http.StatusFound)
			return
		}
		if _, password, _ := r.BasicAuth(); password != "hunter2" && r.FormValue("token") != "hunter2" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer target.Close()
	open := target.Listener.Addr().String()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != open && address != closed {
			return nil, &net.AddrError{Err: "no such host", Addr: address}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	s := New(Config{Dial: dial, MaxFirstDelay: time.Millisecond})
	defer s.Stop()
	for name, c := range map[string]struct {
		status string
		def    catalog.CheckDefinition
	}{
		"password":        {catalog.Passing, catalog.CheckDefinition{HTTP: "http://app:hunter2@" + open}},
		"query":           {catalog.Passing, catalog.CheckDefinition{HTTP: "http://" + open + "/?token=hunter2"}},
		"user name":       {catalog.Critical, catalog.CheckDefinition{HTTP: "http://hunter2@" + closed}},
		"query, no reply": {catalog.Critical, catalog.CheckDefinition{HTTP: "http://" + closed + "/?token=hunter2"}},
		"redirect":        {catalog.Critical, catalog.CheckDefinition{HTTP: "http://" + open + "/moved?token=hunter2"}},
		"invalid URL":     {catalog.Critical, catalog.CheckDefinition{HTTP: "http://app:hunter2/x@" + open}},
		"no scheme":       {catalog.Critical, catalog.CheckDefinition{HTTP: "app:hunter2@" + open}},
		"TCP":             {catalog.Critical, catalog.CheckDefinition{TCP: "postgres://app:hunter2@" + open}},
		"gRPC":            {catalog.Critical, catalog.CheckDefinition{GRPC: "app:hunter2@" + open + "/db"}},
	} {
		c.def.Interval = catalog.Duration(time.Hour)
		results := make(chan result, 1)
		add(t, s, Check{ID: name, Definition: &c.def, Report: func(status, output string) { results <- result{status: status, output: output} }})
		if got := <-results; got.status != c.status || strings.Contains(got.output, "hunter2") {
			t.Errorf("%s: %s %q", name, got.status, got.output)
		}
	}
}
