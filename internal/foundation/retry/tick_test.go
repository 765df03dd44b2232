package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestChecksJoinTheTickWithoutWaitingLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tick, start := NewTick(), time.Now()
		for _, period := range []time.Duration{time.Second, 2 * time.Second, 5 * time.Second} {
			time.Sleep(period * 99 / 100)
			for range 16 {
				wait := tick.Next(period)
				if wait > period || wait < period*15/16 {
					t.Fatalf("waits %s with the period %s", wait, period)
				}
				time.Sleep(wait)
			}
			if late := time.Since(start) % period; late != 0 || (Tick{}).Next(period) != period {
				t.Errorf("with the period %s, the check is still %s late, or the zero Tick aligns it", period, late)
			}
		}
	})
}
