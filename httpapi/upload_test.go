package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/view"
)

func TestStalledUploadsDelayNobody(t *testing.T) {
	value := bytes.Repeat([]byte("0123456789"), 50_000)
	for name, c := range map[string]struct {
		token    func(int) string
		received int
		waits    bool
	}{
		"same caller below the ceiling":    {func(int) string { return "valid" }, 1000, false},
		"unknown tokens above the ceiling": {strconv.Itoa, len(value) - 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			resolve := func(_ context.Context, token string) (acl.Authorizer, error) {
				if token != "valid" {
					return nil, acl.ErrNotFound
				}
				return acl.AllowAll(), nil
			}
			s := &Server{Config: Config{ACLs: true, Resolve: resolve, Views: view.New(view.Config{})}}
			defer s.Views.Stop()
			upload := func(token string, body io.Reader) (any, error) {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/v1/kv/a?token="+token, body)
				r.ContentLength = int64(len(value))
				return s.handleWithinBudget(func(_ http.ResponseWriter, r *http.Request) (any, error) { return readBody(r, maxBody, "") }, nil, r)
			}
			stalled, _ := io.Pipe()
			defer stalled.Close()
			for i := range 150 {
				go upload(c.token(i), io.MultiReader(bytes.NewReader(value[:c.received]), stalled))
			}
			if synctest.Wait(); (len(s.Views.Queue.Backlogs()) > 0) != c.waits {
				t.Errorf("%s: backlogs %v", name, s.Views.Queue.Backlogs())
			}
			start := time.Now()
			if got, err := upload("valid", bytes.NewReader(value)); err != nil || time.Since(start) > 0 || !bytes.Equal(got.([]byte), value) {
				t.Errorf("%s: the upload waited %v: %v", name, time.Since(start), err)
			}
			if time.Sleep(maxUploadWait + time.Second); len(s.Views.Queue.Backlogs()) > 0 {
				t.Errorf("%s: uploads wait for ever", name)
			}
		})
	}
}
