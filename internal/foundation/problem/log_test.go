package problem

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestEachSubjectGetsItsFirstLineAndAllShareOneAMinute(t *testing.T) {
	withTracker(t, func(f *fixture) {
		everySecond(2*time.Minute, func() {
			f.Report("watch", "a", errRefused, "type", "key")
			f.Report("watch", "b", errRefused)
		})
		f.wantLog(`WARN msg="watch fails" problem=watch subject=a type=key error="connection refused"`,
			`WARN msg="watch fails" problem=watch subject=b error="connection refused"`,
			`WARN msg="watch fails" problem=watch subject=a for=1m0s failures=61 type=key error="connection refused"`,
			`WARN msg="watch fails" problem=watch subject=a for=2m0s failures=121 type=key error="connection refused"`)
	})
}

func TestFlappingSubjectLogsOnceAMinute(t *testing.T) {
	withTracker(t, func(f *fixture) {
		everySecond(119*time.Second, func() {
			f.Report("watch", "", errRefused)
			f.Report("watch", "", nil)
		})
		const failure, recovery = `WARN msg="watch fails" problem=watch error="connection refused"`, `INFO msg="problem has ended" problem=watch`
		f.wantLog(failure, recovery, failure, recovery)
	})
}

func TestExplainedProblemLogsOnlyItsFirstFailure(t *testing.T) {
	withTracker(t, func(f *fixture) {
		f.Report("join", "", errRefused)
		everySecond(2*time.Minute, func() { f.Report("watch", "", errRefused) })
		f.wantLog(`WARN msg="watch fails" problem=watch error="connection refused"`)
	})
}

func TestFrequentPeerHidesNoOther(t *testing.T) {
	withTracker(t, func(f *fixture) {
		port := 40000
		everySecond(10*time.Second, func() {
			port++
			f.Refuse("watch", fmt.Sprint("10.0.0.1:", port), fmt.Errorf("read from port %d", port))
		})
		f.Refuse("watch", "10.0.0.2:40000", errRefused)
		f.Refuse("watch", "10.0.0.1:40000", errors.New("read from port 40000"))
		f.wantLog(`WARN msg="watch fails" problem=watch subject=10.0.0.1:40001 error="read from port 40001"`,
			`WARN msg="watch fails" problem=watch subject=10.0.0.2:40000 for=10s failures=12 error="connection refused"`)
	})
}

func TestNewErrorIsLoggedAtOnce(t *testing.T) {
	withTracker(t, func(f *fixture) {
		f.Report("backup", "", errRefused)
		f.Report("backup", "", errors.New("access denied"))
		f.Report("backup", "", nil)
		f.Report("backup", "", errors.New("disk full"))
		f.wantLog(`ERROR msg="backups fail" problem=backup error="connection refused"`,
			`ERROR msg="backups fail" problem=backup for=0s failures=2 error="access denied"`,
			`INFO msg="problem has ended" problem=backup for=0s failures=2`,
			`ERROR msg="backups fail" problem=backup error="disk full"`)
	})
}

func TestSubjectWithoutRoomIsLogged(t *testing.T) {
	withTracker(t, func(f *fixture) {
		for i := range maxSubjects {
			f.Report("watch", fmt.Sprint(i), errRefused)
		}
		f.lines = nil
		everySecond(10*time.Second, func() { f.Report("watch", "late", errRefused) })
		f.wantLog(`WARN msg="watch fails" problem=watch subject=late error="connection refused"`)
	})
}

func TestManyPeersCannotFloodTheLog(t *testing.T) {
	withTracker(t, func(f *fixture) {
		peer := 0
		everySecond(time.Minute, func() {
			for range 100 {
				peer++
				f.Refuse("watch", fmt.Sprint(peer), errRefused)
			}
		})
		if len(f.lines) > 3*maxSubjects+1 {
			t.Errorf("%d lines in a minute", len(f.lines))
		}
	})
}

func TestKindSetsLevelAndRepetition(t *testing.T) {
	withTracker(t, func(f *fixture) {
		everySecond(time.Hour, func() { f.Report("backup", "", errRefused) })
		time.Sleep(48 * time.Hour)
		f.wantLog(`ERROR msg="backups fail" problem=backup error="connection refused"`,
			`ERROR msg="backups fail" problem=backup for=1h0m0s failures=3601 error="connection refused"`)
		f.wantGauges(map[Code]int{"backup": 1})
	})
}
