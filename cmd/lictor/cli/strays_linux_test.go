package cli

import (
	"syscall"
	"testing"

	"lictor/internal/test/kit/tier"
)

// These commands echo their input. timeout puts itself and its command in a new process group.
const (
	underTimeout         = `exec 3<&0; timeout 1h sh -c 'echo started; exec cat' <&3 & `
	stubbornUnderTimeout = `exec 3<&0; timeout 1h sh -c "trap '' TERM; echo started; exec cat" <&3 & `
)

func TestJobUnderTimeoutEndsWithItsLock(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*shellJob){
		"a signal":    func(j *shellJob) { j.signals <- syscall.SIGTERM },
		"a lost lock": func(j *shellJob) { close(j.lost) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := startScript(t, underTimeout+"wait", true)
			stop(j)
			j.expectEnd()
		})
	}
}

func TestStubbornJobUnderTimeoutKeepsItsLockUntilItIsKilled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	j := startScript(t, stubbornUnderTimeout+"wait", true)
	j.signals <- syscall.SIGTERM
	j.expect("Holding the lock")
	j.expectAlive()
	j.signals <- syscall.SIGTERM
	j.expectEnd()
}

func TestSupervisorStopsBeforeItsOtherGroups(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	j := startScript(t, `trap 'echo stopping; exec sleep 600' TERM; `+underTimeout+"wait", true)
	close(j.lost)
	j.expect("stopping")
	j.expectAlive()
	j.expectEnd() // both are killed after the grace period
}

func TestDaemonOutlivesAStoppedJob(t *testing.T) {
	t.Parallel()
	j := startScript(t, `exec 3<&0; setsid sh -c 'echo started; exec cat' <&3 & wait`, true)
	j.signals <- syscall.SIGTERM
	<-j.ended
	j.expectAlive()
}
