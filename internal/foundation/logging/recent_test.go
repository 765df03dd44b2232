package logging

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/problem"
)

// withoutOutputs runs test in fake time, with a logger whose level hides warnings.
func withoutOutputs(t *testing.T, test func(*testing.T, *Logger)) {
	synctest.Test(t, func(t *testing.T) {
		l, err := New(Config{Level: "error"})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		test(t, l)
	})
}

func TestRecentCountsDistinctWarnings(t *testing.T) {
	withoutOutputs(t, func(t *testing.T, l *Logger) {
		log := l.Slog()
		log.Warn("no leader yet")
		log.Warn("dial failed", "port", 40001)
		l.EndStartup()
		log.Info("joined")
		time.Sleep(time.Minute)
		log.Error("backup failed", "error", errors.New("first\nsecond"), problem.Attribute, problem.BackupFailed)
		log.Warn("dial failed", "port", 512)

		var got []string
		for _, w := range l.Recent() {
			got = append(got, fmt.Sprintln(w.Level, w.Count, time.Since(w.Last), w.Startup, w.Problem, w.Text))
		}
		const want = "warn 1 1m0s true  agent: no leader yet\n" +
			"error 1 0s false backup_failed agent: backup failed: error= | first | second problem=backup_failed\n" +
			"warn 2 0s false  agent: dial failed: port=512\n"
		if strings.Join(got, "") != want {
			t.Errorf("got %q", got)
		}
		time.Sleep(RecentWindow)
		if got := l.Recent(); len(got) != 2 {
			t.Errorf("after the first has expired: %+v", got)
		}
	})
}

func TestRecentIsBounded(t *testing.T) {
	withoutOutputs(t, func(t *testing.T, l *Logger) {
		l.Slog().Warn("rare")
		for i := range 500 {
			l.Slog().Error("request failed", "path", strings.Repeat("a", i), "body", strings.Repeat("é", 5000))
		}
		got := l.Recent()
		if len(got) != 1+maxVariants || got[0].Text != "agent: rare" || len(got[1].Text) > maxRecentBytes+len("...") {
			t.Errorf("after a flood of one message: %+v", got)
		}
		for i := range 500 {
			l.Slog().Warn(strings.Repeat("m", i))
		}
		if got := l.Recent(); len(got) != maxRecent || len(got[maxRecent-1].Text) < 499 {
			t.Errorf("after a flood of messages: %+v", got)
		}
	})
}
