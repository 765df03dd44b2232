package kvlock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A stoppedAgent fails like an HTTP client, whose errors quote the URL.
type stoppedAgent struct{}

func (stoppedAgent) Put(_ context.Context, path string, _ []byte) ([]byte, error) {
	return nil, fmt.Errorf("Put %q: connection refused", "http://127.0.0.1:8500"+path)
}

func TestFailedRenewalOmitsSessionID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Session{ID: "52a6d161-c50a-4010-b2d9-8767259cfb93", agent: stoppedAgent{}, requested: time.Now()}
		ctx, lost := context.WithCancelCause(t.Context())
		s.KeepAlive(ctx, Renewal{TTL: 10 * time.Second, Interval: 3 * time.Second, Retry: 3 * time.Second, Timeout: time.Second}, lost)
		err := context.Cause(ctx)
		if !errors.Is(err, ErrNotRenewed) || !strings.Contains(err.Error(), "connection refused") || strings.Contains(err.Error(), s.ID) {
			t.Errorf("got %q, want ErrNotRenewed with the cause and without the session's ID", err)
		}
	})
}
