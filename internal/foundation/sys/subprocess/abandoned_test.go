package subprocess

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitAbandonsAfterGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := Await(ctx, "slow", func() { time.Sleep(time.Minute + abandonGrace/2) }); err != nil {
			t.Fatalf("an operation that ended within the grace: %v", err)
		}
		release, start := make(chan struct{}), time.Now()
		run, ok := errors.AsType[*AbandonedError](Await(ctx, "hung", func() { <-release }))
		if !ok || time.Since(start) != abandonGrace || !run.Running(ctx) {
			t.Fatalf("got %v after %s", run, time.Since(start))
		}
		close(release)
		synctest.Wait()
		if run.Running(ctx) {
			t.Error("the operation has returned, but counts as running")
		}
	})
}
