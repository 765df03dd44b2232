//go:build e2e && linux

package kubernetes

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	// deadline limits each wait. It is long enough for a busy machine, and no test depends on it being short.
	deadline     = 3 * time.Minute
	pollInterval = 250 * time.Millisecond
)

// retry calls try until it succeeds, and returns its last error if the deadline passes first.
func retry(interval time.Duration, try func() error) error {
	return proccluster.Poll(deadline, proccluster.Every(interval, try))
}

func waitFor(t *testing.T, what string, condition func() error) {
	t.Helper()
	start := time.Now()
	if err := retry(pollInterval, condition); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
	t.Logf("%s: %s", what, time.Since(start).Round(100*time.Millisecond))
}

// repeat calls step in the background until the test ends or stop is called, which waits for the last call to return.
func repeat(t *testing.T, interval time.Duration, step func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			step()
			sleep(ctx, interval)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// sleep returns after d, or earlier if ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// step runs a subtest, and ends the test if it fails, because later steps would only wait for their deadlines.
func step(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	if !t.Run(name, f) {
		t.FailNow()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expect returns an error unless got equals want.
func expect[T comparable](what string, got, want T) error {
	if got != want {
		return fmt.Errorf("%s: got %v, want %v", what, got, want)
	}
	return nil
}
