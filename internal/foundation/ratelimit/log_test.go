package ratelimit

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l, log := NewLog(), slog.New(slog.NewTextHandler(&out, nil))
		for range 1500 {
			l.Exceeded(log, true, "KV.Put", "10.0.0.1")
			time.Sleep(10 * time.Millisecond)
		}
		l.Exceeded(log, false, "KV.Put", "10.0.0.2")
		for text, want := range map[string]int{`refused" method=KV.Put from=10.0.0.1`: 2, `permissive mode" method=KV.Put from=10.0.0.2`: 1} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%d lines with %s, want %d", got, text, want)
			}
		}
		time.Sleep(time.Second)
		out.Reset()
		for i := range 100 {
			l.Exceeded(log, true, "KV.Put", fmt.Sprint("10.0.1.", i))
		}
		if got := strings.Count(out.String(), "\n"); got != 10 {
			t.Errorf("%d lines for 100 sources at once", got)
		}
	})
}
