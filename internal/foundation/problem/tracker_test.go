package problem

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var errRefused = errors.New("connection refused")

// fixture is a Tracker in fake time, with its log.
type fixture struct {
	*Tracker
	t *testing.T

	mu    sync.Mutex // guards lines
	lines []string
}

func (f *fixture) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, rest, _ := strings.Cut(strings.TrimSpace(string(line)), "level=")
	f.lines = append(f.lines, rest)
	return len(line), nil
}

func withTracker(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		f.Tracker = NewTracker(slog.New(slog.NewTextHandler(f, nil)), []Kind{
			{Code: "join", Summary: "cannot join", Quiet: true},
			{Code: "rpc", Summary: "cannot reach a server", Causes: []Code{"join"}, Quiet: true},
			{Code: "backup", Summary: "backups fail", After: AtOnce, Expires: Never, Level: slog.LevelError, Repeat: time.Hour},
			{Code: "watch", Summary: "watch fails", Causes: []Code{"join"}},
		})
		defer f.Stop()
		test(f)
	})
}

// everySecond calls report now, and then once a second for d.
func everySecond(d time.Duration, report func()) {
	report()
	for range d / time.Second {
		time.Sleep(time.Second)
		report()
	}
}

// wantLog requires exactly these lines since its last call.
func (f *fixture) wantLog(want ...string) {
	f.t.Helper()
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got, want := strings.Join(f.lines, "\n"), strings.Join(want, "\n"); got != want {
		f.t.Errorf("log:\n%s\nwant:\n%s", got, want)
	}
	f.lines = nil
}

func (f *fixture) wantGauges(want map[Code]int) {
	f.t.Helper()
	got := map[Code]int{}
	f.Gauges(func(k Kind, n int) { got[k.Code] = n })
	if !maps.Equal(got, want) {
		f.t.Errorf("gauges = %v, want %v", got, want)
	}
}

func TestWarnsAfterRepeatedFailuresAndLogsTheRecovery(t *testing.T) {
	withTracker(t, func(f *fixture) {
		fail := func() { f.Report("join", "", errRefused) }
		everySecond(14*time.Second, fail)
		f.wantLog()
		f.wantGauges(nil)
		if all := f.List(); len(all) != 1 || all[0].Persistent || all[0].Count != 15 || all[0].Error != "connection refused" {
			f.t.Errorf("before the warning: %+v", all)
		}
		everySecond(61*time.Second, fail)
		f.wantLog(`WARN msg="cannot join" problem=join for=15s failures=17 error="connection refused"`,
			`WARN msg="cannot join" problem=join for=1m15s failures=77 error="connection refused"`)
		f.wantGauges(map[Code]int{"join": 1})
		f.Report("join", "", nil)
		f.wantLog(`INFO msg="problem has ended" problem=join for=1m15s failures=77`)
		f.wantGauges(map[Code]int{"join": 0})
		if all := f.List(); len(all) != 0 {
			f.t.Errorf("after the recovery: %+v", all)
		}
	})
}

func TestBriefFailuresStayQuiet(t *testing.T) {
	withTracker(t, func(f *fixture) {
		for range 10 {
			everySecond(14*time.Second, func() { f.Report("join", "", errRefused) })
			f.Report("join", "", nil)
		}
		f.Report("rpc", "a", errRefused)
		time.Sleep(time.Hour)
		everySecond(time.Minute, func() { f.Report("join", "", fmt.Errorf("stopping: %w", context.Canceled)) })
		f.wantLog()
		f.wantGauges(nil)
	})
}

func TestSubjectsFailAndRecoverSeparately(t *testing.T) {
	withTracker(t, func(f *fixture) {
		everySecond(time.Minute, func() {
			f.Report("rpc", "a", errRefused)
			f.Report("rpc", "b", errRefused)
			f.Report("rpc", "c", nil)
		})
		f.wantLog(`WARN msg="cannot reach a server" problem=rpc subject=a for=15s failures=16 error="connection refused"`,
			`WARN msg="cannot reach a server" problem=rpc subject=b for=15s failures=16 error="connection refused"`)
		f.wantGauges(map[Code]int{"rpc": 2})
		f.Report("rpc", "a", nil)
		f.wantLog(`INFO msg="problem has ended" problem=rpc subject=a for=1m0s failures=61`)
		f.Forget("rpc")
		f.wantLog(`INFO msg="problem has ended" problem=rpc subject=b for=1m0s failures=61`)
	})
}

func TestOnlyTheRootCauseWarns(t *testing.T) {
	withTracker(t, func(f *fixture) {
		everySecond(15*time.Second, func() {
			f.Report("rpc", "a", errRefused)
			f.Report("join", "", errRefused)
		})
		f.wantLog(`WARN msg="cannot join" problem=join for=15s failures=16 error="connection refused"`)
		f.wantGauges(map[Code]int{"join": 1})
		if all := f.List(); len(all) != 2 || all[0].Code != "join" || all[0].CausedBy != "" || all[1].CausedBy != "join" {
			f.t.Errorf("list: %+v", all)
		}
		f.Report("join", "", nil)
		f.Report("rpc", "a", errRefused)
		f.wantLog(`INFO msg="problem has ended" problem=join for=15s failures=16`,
			`WARN msg="cannot reach a server" problem=rpc subject=a for=15s failures=17 error="connection refused"`)
	})
}

func TestRefusedPeersAreOneCountThatExpires(t *testing.T) {
	withTracker(t, func(f *fixture) {
		for i := range 1000 {
			f.Refuse("rpc", fmt.Sprint("peer", i), errRefused)
		}
		time.Sleep(4 * time.Minute)
		f.Refuse("rpc", "last", errRefused)
		time.Sleep(5*time.Minute - time.Second)
		if all := f.List(); len(all) != 1 || all[0].Count != 1001 || all[0].Subject != "last" {
			f.t.Errorf("list: %+v", all)
		}
		time.Sleep(time.Second)
		f.wantLog(`WARN msg="cannot reach a server" problem=rpc subject=last for=4m0s failures=1001 error="connection refused"`,
			`INFO msg="problem has ended" problem=rpc subject=last for=4m0s failures=1001`)
		if all := f.List(); len(all) != 0 {
			f.t.Errorf("after five minutes: %+v", all)
		}
	})
}

func TestSizeIsBounded(t *testing.T) {
	withTracker(t, func(f *fixture) {
		long := strings.Repeat("x", 1<<20)
		for i := range 1000 {
			f.Report("rpc", fmt.Sprint(i, long), errors.New(long))
		}
		all := f.List()
		if len(all) != maxSubjects || len(all[0].Subject) > maxSubjectBytes || len(all[0].Error) > maxErrorBytes+3 {
			f.t.Fatalf("%d problems, with %d and %d bytes", len(all), len(all[0].Subject), len(all[0].Error))
		}
		f.Report("rpc", fmt.Sprint(0, long), nil)
		f.Report("rpc", "new", errRefused)
		if last := f.List()[maxSubjects-1]; last.Subject != "new" {
			f.t.Errorf("a recovery made no room: the last subject is %.20s", last.Subject)
		}
	})
}

func TestTextOfPeersStaysText(t *testing.T) {
	withTracker(t, func(f *fixture) {
		const text = "bad\nok     forged\x1b[2J\u202e\xff"
		f.Refuse("rpc", "a\rb", errors.New(text))
		if p := f.List()[0]; p.Subject != "a b" || p.Error != "bad ok forged [2J ?" {
			f.t.Errorf("got %q and %q", p.Subject, p.Error)
		}
		if got := f.LastError("rpc"); got != text {
			f.t.Errorf("LastError = %q", got)
		}
	})
}

func TestStoppedAndNilTrackersRecordNothing(t *testing.T) {
	withTracker(t, func(f *fixture) {
		f.Report("join", "", errRefused)
		f.Stop()
		for _, tracker := range []*Tracker{nil, f.Tracker} {
			tracker.Report("backup", "", errRefused)
			tracker.Refuse("rpc", "a", errRefused)
			tracker.Forget("backup")
		}
		f.wantLog()
		if all := f.List(); len(all) != 0 {
			f.t.Errorf("list: %+v", all)
		}
	})
}

func TestProblemNeedsActionLikeItsKind(t *testing.T) {
	tracker := NewTracker(slog.New(slog.DiscardHandler), []Kind{{Code: "join", NeedsAction: true}, {Code: "rpc"}})
	defer tracker.Stop()
	tracker.Report("join", "", errRefused)
	tracker.Report("rpc", "", errRefused)
	if all := tracker.List(); !all[0].NeedsAction || all[1].NeedsAction {
		t.Errorf("problems = %+v, want only the first to need action", all)
	}
}
