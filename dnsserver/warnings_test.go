package dnsserver

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/state"
)

func TestFailedLookupWarningsAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := sampleCatalog()
		m.fail = state.ErrNoLeader
		s := testServer(t, m, nil)
		var log strings.Builder
		s.Log = slog.New(slog.NewTextHandler(&log, nil))
		for i := range 20 {
			s.Exchange(t.Context(), serviceQuery("job", i))
			time.Sleep(time.Second)
		}
		if n := strings.Count(log.String(), "failed to resolve"); n != 2 {
			t.Errorf("%d warnings in 20 seconds, want 2", n)
		}
	})
}
