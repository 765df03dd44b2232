//go:build e2e && linux

package routine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	timeFormat      = "15:04:05.000"
	requestInterval = 50 * time.Millisecond
	// requestTimeout limits each request but a blocking query.
	requestTimeout = 10 * time.Second
	maxFindings    = 5
)

// An observer runs the requests of one application, and collects what the application notices.
type observer struct {
	ctx  context.Context
	stop func() // cancels ctx and waits for the requests
	// invariants are checked after each operation, on the test's goroutine.
	invariants []func() error

	requests             sync.WaitGroup
	succeeded, tolerated atomic.Int64

	mu       sync.Mutex // guards the rest
	failures int
	findings []string // the first maxFindings failures
}

func newObserver() *observer {
	ctx, cancel := context.WithCancel(context.Background())
	o := &observer{ctx: ctx}
	o.stop = func() { cancel(); o.requests.Wait() }
	return o
}

// A connectionError is a request to an agent that got no response.
type connectionError struct{ error }

// errRestarting replaces a connectionError that a restart explains.
var errRestarting = errors.New("the agent is restarting")

// via wraps a request to an agent, so that its connection may fail if the agent restarts meanwhile.
func via(a *agent, request func() error) func() error {
	return func() error {
		before := a.restarts.Load()
		err := request()
		if err == nil {
			return nil
		}
		if _, ok := errors.AsType[connectionError](err); ok && (before%2 == 1 || a.restarts.Load() != before) {
			return errRestarting
		}
		return fmt.Errorf("%s: %w", a.Name, err)
	}
}

// loop sends one request after another until stop is called.
func (o *observer) loop(request func() error) {
	o.every(func() { o.record(request()) })
}

// steady is loop without waiting for responses, so that a slow request hides nothing that happens meanwhile.
func (o *observer) steady(request func() error) {
	o.every(func() { o.requests.Go(func() { o.record(request()) }) })
}

func (o *observer) every(f func()) {
	o.requests.Go(func() {
		for ticks := time.Tick(requestInterval); o.ctx.Err() == nil; <-ticks {
			f()
		}
	})
}

// call sends one HTTP request.
func (o *observer) call(api *proccluster.API, method, path, body string) (proccluster.Response, error) {
	timeout := requestTimeout
	if strings.Contains(path, "index=") {
		timeout += blockingWait
	}
	ctx, cancel := context.WithTimeout(o.ctx, timeout)
	defer cancel()
	response, err := api.Do(ctx, method, path, body)
	if err != nil && response.Status == 0 && ctx.Err() == nil {
		err = connectionError{err}
	}
	return response, err
}

func (o *observer) verify() {
	for _, invariant := range o.invariants {
		o.record(invariant())
	}
}

func (o *observer) record(err error) {
	switch {
	case err == nil:
		o.succeeded.Add(1)
	case errors.Is(err, errRestarting):
		o.tolerated.Add(1)
	case o.ctx.Err() == nil:
		o.mu.Lock()
		defer o.mu.Unlock()
		if o.failures++; o.failures <= maxFindings {
			o.findings = append(o.findings, fmt.Sprintf("%s %v", time.Now().Format(timeFormat), err))
		}
	}
}

// takeFindings describes the failures since the last call, or returns "".
func (o *observer) takeFindings() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.failures == 0 {
		return ""
	}
	text := fmt.Sprintf("%d failures, first:\n%s", o.failures, strings.Join(o.findings, "\n"))
	o.failures, o.findings = 0, nil
	return text
}

// expect returns an error unless ok is true.
func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
