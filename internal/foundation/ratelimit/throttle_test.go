package ratelimit

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottleAllowsOneLinePerIntervalAndKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle := NewThrottle(time.Minute)
		for i, step := range []struct {
			after time.Duration
			key   string
			want  bool
		}{{0, "a", true}, {0, "a", false}, {59 * time.Second, "a", false}, {0, "b", true}, {time.Second, "a", true}, {0, "b", false}} {
			time.Sleep(step.after)
			if got := throttle.Allow(step.key); got != step.want {
				t.Errorf("step %d: got %v", i, got)
			}
		}
		throttle.Reset()
		if !throttle.Allow("a") {
			t.Error("refused after Reset")
		}
	})
}

func TestThrottleIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle := NewThrottle(time.Minute)
		for i := range maxThrottleKeys {
			throttle.Allow(strconv.Itoa(i))
		}
		if throttle.Allow("new") {
			t.Error("a full throttle accepted another key")
		}
		time.Sleep(time.Minute)
		if !throttle.Allow("new") || len(throttle.logged) != 1 {
			t.Errorf("%d keys remain after the interval", len(throttle.logged))
		}
	})
}
