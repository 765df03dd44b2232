package rpc_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/rpc"
)

func TestLargeRequestsWaitForThePendingLimit(t *testing.T) {
	args := make([]byte, 1<<20)
	withPair(t, echoHandler(func(context.Context, *rpc.Request) ([]byte, error) {
		time.Sleep(10 * time.Second)
		return nil, nil
	}), setup{}, func(p *pair) {
		var running sync.WaitGroup
		for range rpc.DefaultMaxPending/len(args) + 1 {
			running.Go(func() {
				if _, err := p.call(p.Context(), "Upload", args); err != nil {
					p.Error(err)
				}
			})
		}
		time.Sleep(time.Second)
		assertWithin(p, time.Second, p.assertServing)
		running.Wait()
	})
}

// If all responses alternated, the client would buffer all of them, and none would complete before the end.
func TestFewHugeResponsesArePartlySent(t *testing.T) {
	huge := make([]byte, 2<<20)
	withPair(t, echoHandler(func(context.Context, *rpc.Request) ([]byte, error) { return huge, nil }), setup{rate: 1 << 20}, func(p *pair) {
		var running sync.WaitGroup
		var complete atomic.Int32
		for range 6 {
			running.Go(func() {
				if _, err := p.call(p.Context(), "Huge", nil); err != nil {
					p.Error(err)
				}
				complete.Add(1)
			})
		}
		time.Sleep(6 * time.Second)
		if n := complete.Load(); n != 2 {
			p.Errorf("%d responses are complete after half of the bytes, want 2", n)
		}
		running.Wait()
	})
}
