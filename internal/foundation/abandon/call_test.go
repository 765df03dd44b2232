package abandon

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallIsAbandonedAfterGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if !Start(func() { time.Sleep(time.Minute + GracePeriod/2) }).WaitWithGrace(ctx) {
			t.Fatal("abandoned an operation that ended within the grace period")
		}
		release, start := make(chan struct{}), time.Now()
		call := Start(func() { <-release })
		if call.Wait(ctx) || call.WaitWithGrace(ctx) || time.Since(start) != GracePeriod || !call.Running(ctx) {
			t.Errorf("after %s, running is %t", time.Since(start), call.Running(ctx))
		}
		close(release)
		synctest.Wait()
		if call.Running(ctx) || !call.Wait(ctx) {
			t.Error("the operation has returned, but counts as running")
		}
	})
}

func TestGracePeriodEndsWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		grace, stop := WithGracePeriod(ctx, io.EOF)
		defer stop()
		if <-grace.Done(); time.Since(start) != time.Minute+time.Second || !errors.Is(context.Cause(grace), io.EOF) {
			t.Errorf("ended after %s with %v", time.Since(start), context.Cause(grace))
		}
	})
}
