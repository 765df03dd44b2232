package httpapi

import (
	"context"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
)

type slowAtRestProcess struct {
	Process
	reports atomic.Int64
}

func (p *slowAtRestProcess) AtRest() (any, error) {
	time.Sleep(time.Second)
	return p.reports.Add(1), nil
}

func TestConcurrentRequestsShareAtRestReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		process := new(slowAtRestProcess)
		allow := func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }
		h := agentHandler{Server: &Server{Config: Config{Process: process, Resolve: allow}}}
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() {
				if _, err := h.atRest(nil, httptest.NewRequest("GET", "/v1/agent/at-rest", nil)); err != nil {
					t.Error(err)
				}
			})
		}
		requests.Wait()
		if n := process.reports.Load(); n != 2 {
			t.Errorf("100 requests caused %d reports, want 2", n)
		}
	})
}
