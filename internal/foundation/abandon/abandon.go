// Package abandon limits the wait for operations that no context can end, such as calls of the file system on a hung mount.
package abandon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// FileTimeout is the usual limit for reading a few files. It leaves time for a mount that is slow, but works.
const FileTimeout = 20 * time.Second

var (
	// ErrTimeout means that an operation did not return within the Runner's Timeout.
	ErrTimeout = errors.New("the file system did not respond")
	// ErrStillHung means that an operation was not started, because Max operations of its name were abandoned and have not returned.
	ErrStillHung = errors.New("the file system has not responded to earlier attempts")
)

// A Runner bounds the operations that are outstanding, each of which may hold a thread. It is safe for concurrent use.
// The zero value allows one operation for each name, and waits for it until the context ends.
type Runner struct {
	Timeout time.Duration // includes the wait for a turn; 0 means no limit
	Max     int           // outstanding operations for each name; 0 means 1

	mu    sync.Mutex // guards names and its values
	names map[string]*outstanding
}

// outstanding counts the operations of one name that have not returned.
type outstanding struct {
	all, abandoned int
	changed        chan struct{} // closed and replaced when an operation returns or is abandoned
}

// Do runs op on its own goroutine and returns its result unchanged. If ctx ends or the Timeout passes first, Do abandons op and returns
// an error that begins with name, such as "read /etc/ca.pem". The goroutine ends whenever op returns.
//
// The result of an abandoned op is discarded, after closing it if it is an io.Closer. Any other effect of op may happen after Do has
// returned, so op should only read, and leave changes to the caller.
func Do[T any](ctx context.Context, r *Runner, name string, op func() (T, error)) (T, error) {
	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, r.Timeout, fmt.Errorf("%w within %s", ErrTimeout, r.Timeout))
		defer cancel()
	}
	var zero T
	if err := r.acquire(ctx, name); err != nil {
		return zero, fmt.Errorf("%s: %w", name, err)
	}
	var value T
	var err error
	call := Start(func() { value, err = op() })
	if call.returns(ctx) {
		r.add(name, -1, 0)
		call.Wait(ctx) // repeats a panic
		return value, err
	}
	r.add(name, 0, 1)
	context.AfterFunc(call.ended, func() {
		if c, ok := any(value).(io.Closer); ok && err == nil && call.panicked == nil {
			_ = c.Close() // it was never used
		}
		r.add(name, -1, -1)
	})
	return zero, fmt.Errorf("%s: %w", name, context.Cause(ctx))
}

// Run is Do for an operation without a result.
func (r *Runner) Run(ctx context.Context, name string, op func() error) error {
	_, err := Do(ctx, r, name, func() (struct{}, error) { return struct{}{}, op() })
	return err
}

// Hung reports whether err is ErrTimeout or ErrStillHung.
func Hung(err error) bool { return errors.Is(err, ErrTimeout) || errors.Is(err, ErrStillHung) }

// acquire waits for a turn, unless only abandoned operations could free one.
func (r *Runner) acquire(ctx context.Context, name string) error {
	for ctx.Err() == nil {
		changed, err := r.tryAcquire(name)
		if changed == nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// tryAcquire returns a channel if the caller must wait for it and try again.
func (r *Runner) tryAcquire(name string) (<-chan struct{}, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch o := r.names[name]; {
	case o == nil:
		if r.names == nil {
			r.names = map[string]*outstanding{}
		}
		r.names[name] = &outstanding{all: 1, changed: make(chan struct{})}
	case o.all < r.Max:
		o.all++
	case o.abandoned == o.all:
		return nil, ErrStillHung
	default:
		return o.changed, nil
	}
	return nil, nil
}

func (r *Runner) add(name string, all, abandoned int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.names[name]
	o.all, o.abandoned = o.all+all, o.abandoned+abandoned
	close(o.changed)
	o.changed = make(chan struct{})
	if o.all == 0 {
		delete(r.names, name)
	}
}
