package watch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A warningLog collects the attributes of each record.
type warningLog struct {
	slog.Handler
	mu    sync.Mutex
	lines []string
}

func (*warningLog) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelWarn }

func (l *warningLog) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprint(slices.Collect(r.Attrs)))
	return nil
}

func TestSlowHandlerIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log warningLog
		var pid atomic.Int64
		stop := warnWhileRunning(slog.New(&log), &pid)
		time.Sleep(2 * time.Minute)
		pid.Store(42)
		time.Sleep(10 * time.Minute)
		stop()
		time.Sleep(24 * time.Hour)
		log.mu.Lock()
		defer log.mu.Unlock()
		if want := []string{"[elapsed=1m0s]", "[pid=42 elapsed=3m0s]", "[pid=42 elapsed=7m0s]"}; !slices.Equal(log.lines, want) {
			t.Errorf("logged %q, want %q", log.lines, want)
		}
	})
}
