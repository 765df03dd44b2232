package abandon

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"
)

// GracePeriod is how long an operation may take to end after its context has.
const GracePeriod = time.Second

// WithGracePeriod returns a context that ends GracePeriod after ctx, with the given cause.
func WithGracePeriod(ctx context.Context, cause error) (context.Context, context.CancelFunc) {
	grace, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(GracePeriod):
			cancel(cause)
		case <-grace.Done():
		}
	})
	return grace, func() { stop(); cancel(nil) }
}

// A Call is one operation on its own goroutine, which ends when the operation returns. Calls share no bound, so a caller that repeats
// an operation must limit its abandoned Calls, or use a Runner.
type Call struct {
	ended    context.Context // done when the operation has returned
	panicked any             // with its stack; set before ended
}

// Start begins op.
func Start(op func()) *Call {
	ended, end := context.WithCancel(context.Background())
	c := &Call{ended: ended}
	go func() {
		defer end()
		defer func() {
			if p := recover(); p != nil {
				c.panicked = fmt.Sprintf("%v\n\n%s", p, debug.Stack())
			}
		}()
		op()
	}()
	return c
}

// Wait reports whether the operation returned before ctx ended. If not, the caller must not touch what the operation writes.
// Wait repeats a panic of the operation, so that it reaches a caller that recovers, such as an HTTP server.
func (c *Call) Wait(ctx context.Context) bool {
	returned := c.returns(ctx)
	if returned && c.panicked != nil {
		panic(c.panicked)
	}
	return returned
}

// WaitWithGrace is Wait until GracePeriod after ctx has ended.
func (c *Call) WaitWithGrace(ctx context.Context) bool {
	ctx, cancel := WithGracePeriod(ctx, nil)
	defer cancel()
	return c.Wait(ctx)
}

// Running reports whether the operation has not returned yet. It does not wait.
func (c *Call) Running(context.Context) bool { return c.ended.Err() == nil }

func (c *Call) returns(ctx context.Context) bool {
	select {
	case <-c.ended.Done():
	case <-ctx.Done():
	}
	return !c.Running(ctx)
}
