package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/view"
)

func TestStalledUploadsWithUnknownTokensDelayNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resolve := func(_ context.Context, token string) (acl.Authorizer, error) {
			if token != "valid" {
				return nil, acl.ErrNotFound
			}
			return acl.AllowAll(), nil
		}
		s := &Server{Config: Config{ACLs: true, Resolve: resolve, Views: view.New(view.Config{})}}
		defer s.Views.Stop()
		upload := func(token string) error {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/v1/kv/a?token="+token, nil)
			r.ContentLength = 500_000
			_, err := s.handleWithinBudget(func(http.ResponseWriter, *http.Request) (any, error) {
				if token != "valid" {
					<-t.Context().Done()
				}
				return nil, nil
			}, nil, r)
			return err
		}
		for i := range 150 {
			go upload(strconv.Itoa(i))
		}
		synctest.Wait()
		start := time.Now()
		if err := upload("valid"); err != nil || time.Since(start) > 0 {
			t.Errorf("the upload waited %v: %v", time.Since(start), err)
		}
	})
}
