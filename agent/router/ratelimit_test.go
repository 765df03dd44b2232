package router

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/consulwire"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/rpc"
)

func TestConsulRateLimitIsRetriedOnAnotherServer(t *testing.T) {
	refusal := func(text string) error {
		return new(outbound.Client).TranslateError(consulwire.ServerError(text), true)
	}
	elsewhere := refusal("rate limit exceeded, try a different server")
	synctest.Test(t, func(t *testing.T) {
		r := newTestRouter(t)
		err := r.Do(t.Context(), r.LeaderOrBest, false, func(_ context.Context, s rpc.Target) error {
			if s.ID == "id-1" {
				return elsewhere
			}
			return nil
		})
		if err != nil {
			t.Errorf("one server is at its limit: %v", err)
		}
		for want, refused := range map[time.Duration]error{holdTime: elsewhere, 0: refusal("Rate limit reached, try again later")} {
			start := time.Now()
			err := r.Do(t.Context(), r.LeaderOrBest, false, func(context.Context, rpc.Target) error { return refused })
			if took := time.Since(start); rpc.CodeOf(err) != rpc.Limited || took != want {
				t.Errorf("every server says %q: got %v after %s, want it after %s", refused, err, took, want)
			}
		}
	})
}
