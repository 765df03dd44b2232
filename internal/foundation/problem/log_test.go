package problem

import (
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

func TestRefusedPeersShareOneLineAMinute(t *testing.T) {
	withTracker(t, func(f *fixture) {
		f.Refuse("watch", "a", errRefused)
		everySecond(time.Minute, func() { f.Refuse("watch", "b", errRefused) })
		f.wantLog(`WARN msg="watch fails" problem=watch subject=a error="connection refused"`,
			`WARN msg="watch fails" problem=watch subject=b for=1m0s failures=62 error="connection refused"`)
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
