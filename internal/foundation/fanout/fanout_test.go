package fanout

import (
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsRunInParallelAndKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		replies, errs := Call([]int{3, 1, 2}, func(n int) (int, error) {
			time.Sleep(time.Duration(n) * time.Second)
			if n == 1 {
				return 0, io.EOF
			}
			return 10 * n, nil
		})
		if !slices.Equal(replies, []int{30, 0, 20}) || !slices.Equal(errs, []error{nil, io.EOF, nil}) || time.Since(start) != 3*time.Second {
			t.Errorf("got %v and %v after %s", replies, errs, time.Since(start))
		}
	})
}
