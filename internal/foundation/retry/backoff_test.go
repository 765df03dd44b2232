package retry

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"
)

func TestBackoffDoublesUpToMaxAndResets(t *testing.T) {
	b := Backoff{Min: 2, Max: 10}
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
	b.Reset()
	if got, want := append(got, b.Next()), []time.Duration{2, 4, 8, 10, 10, 2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestJitterShortensDelaysByAtMostHalf(t *testing.T) {
	b, seen := Backoff{Min: time.Second, Max: time.Second, Jitter: true}, map[time.Duration]bool{}
	for range 100 {
		delay := b.Next()
		if delay < time.Second/2 || delay > time.Second {
			t.Fatalf("got a delay of %s", delay)
		}
		seen[delay] = true
	}
	if len(seen) == 1 {
		t.Error("all delays are equal")
	}
}

func TestSleepEndsWithContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (&Backoff{Min: time.Hour, Max: time.Hour}).Sleep(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
