package httpapi

import (
	"context"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view/gzipchunk"
)

func TestAcceptEncoding(t *testing.T) {
	for lines, want := range map[string]bool{
		"gzip": true, "br, GZIP ; q=0.5": true, "br\ngzip": true, "br;q=0, gzip": true,
		"": false, "gzip;q=0": false, "gzip; Q=0.000, br": false, "notgzip": false,
	} {
		w := httptest.NewRecorder()
		sendBody(w, &http.Request{Header: http.Header{"Accept-Encoding": strings.Split(lines, "\n")}}, make([]byte, gzipchunk.Threshold))
		if got := w.Header().Get("Content-Encoding") == "gzip"; got != want {
			t.Errorf("%q: compressed is %v", lines, got)
		}
	}
}

func TestCacheControl(t *testing.T) {
	for value, want := range map[string]struct {
		invalid, fresh bool
		stale          time.Duration
	}{
		"max-age=0, stale-if-error=600": {fresh: true, stale: 10 * time.Minute},
		"stale-if-error=9999999999999":  {stale: math.MaxInt32 * time.Second},
		"stale-if-error=-9999999999":    {},

		"max-age=05": {}, "max-age=-1": {}, "max-age": {}, "nonsense=x": {}, "stale-if-error=0": {},
		"MAX-AGE=0": {fresh: true}, "max-age=5, must-revalidate": {fresh: true},
		"max-age=": {invalid: true}, "max-age=1.5": {invalid: true}, "max-age=5, stale-if-error=x": {invalid: true},
	} {
		r := httptest.NewRequest("GET", "/?cached", nil)
		r.Header.Set("Cache-Control", value)
		opts, err := new(Server).discoveryOptions(r)
		if (err != nil) != want.invalid || (err == nil && (opts.Cached == want.fresh || opts.StaleIfError != want.stale)) {
			t.Errorf("%q: error %v, options %+v", value, err, opts)
		}
	}
}

func TestSamenessGroupIsRejected(t *testing.T) {
	s := newCatalogServer(t, acl.AllowAll())
	for parameter, want := range map[string]int{"sg=x": 500, "sameness-group=x": 500, "sg=": 200} {
		if status, _, body := s.do("GET", "/v1/health/service/web?"+parameter, ""); status != want {
			t.Errorf("%s: %d %s", parameter, status, body)
		}
	}
}

func TestGlobalUsageWithUnreachableDatacenter(t *testing.T) {
	s := newCatalogServer(t, acl.AllowAll())
	rpc.Handle(&s.registry, coordinate.NamesMethod, func(context.Context, acl.Authorizer, *struct{}) ([]string, error) {
		return []string{"dc1", "dc2"}, nil
	})
	status, _, body := s.do("GET", "/v1/operator/usage?global", "")
	if status != 200 || !strings.Contains(body, `"Usage":{"dc1":`) || !strings.Contains(body, `"FailedDatacenters":{"dc2":"No path`) {
		t.Errorf("%d %s", status, body)
	}
}
