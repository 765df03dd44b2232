package rpc_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"
)

// Each call ends at its own deadline, regardless of the order in which the calls started.
func TestCallsHaveIndependentDeadlines(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		start := time.Now()
		var calls sync.WaitGroup
		for _, seconds := range []time.Duration{3, 1, 2, 2} {
			calls.Go(func() {
				ctx, stop := context.WithTimeout(p.Context(), seconds*time.Second)
				defer stop()
				if _, err := p.call(ctx, "Wait", make([]byte, 100_000)); !errors.Is(err, context.DeadlineExceeded) {
					p.Errorf("caller error = %v", err)
				}
				if took := time.Since(start); took != seconds*time.Second {
					p.Errorf("call with a timeout of %d s took %v", seconds, took)
				}
			})
		}
		for range 4 {
			if err := <-ended; !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
				p.Errorf("handler error = %v", err)
			}
		}
		calls.Wait()
		p.assertServing()
	})
}

func TestParentContextEndsCall(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		parent, cancel := context.WithCancel(p.Context())
		time.AfterFunc(time.Second, cancel)
		ctx, stop := context.WithTimeout(parent, time.Minute)
		defer stop()
		assertWithin(p, time.Second, func() {
			if _, err := p.call(ctx, "Wait", nil); !errors.Is(err, context.Canceled) {
				p.Errorf("caller error = %v", err)
			}
			if err := <-ended; !errors.Is(err, context.Canceled) {
				p.Errorf("handler error = %v", err)
			}
		})
		sooner, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		ctx, stop = context.WithTimeout(sooner, time.Minute)
		defer stop()
		assertWithin(p, time.Second, func() {
			if _, err := p.call(ctx, "Wait", nil); !errors.Is(err, context.DeadlineExceeded) {
				p.Errorf("caller error = %v", err)
			}
			<-ended
		})
	})
}
