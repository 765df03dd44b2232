//go:build unix

package proccluster

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

func shell(script string) Command { return Command{Path: "sh", Args: []string{"-c", script}} }

// A recorder collects the errors and cleanups of a test instead of passing them on.
type recorder struct {
	*testing.T
	errors   string
	cleanups []func()
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }
func (r *recorder) Cleanup(f func())                  { r.cleanups = append(r.cleanups, f) }

func TestCleanupReportsCrashesAndUnexpectedExits(t *testing.T) {
	exit := func(p *Process) { <-p.Exited() }
	wait := func(p *Process) { _, _ = p.Wait(Timeout) }
	printed := func(p *Process) { _ = p.WaitLog("done") }
	for _, c := range []struct {
		name, script string
		act          func(*Process)
		want         string
	}{
		{"running", "exec sleep 600", func(*Process) {}, ""},
		{"killed", "exec sleep 600", (*Process).Kill, ""},
		{"stopped", "exec sleep 600", func(p *Process) { _ = p.Stop() }, ""},
		{"awaited after the exit", "exit 3", func(p *Process) { exit(p); wait(p) }, ""},
		{"exit", "exit 0", exit, "exited unexpectedly (exit status 0)"},
		{"exit before a restart", "exit 3", func(p *Process) { exit(p); _ = p.Restart(); wait(p) }, "run 1 of program exited unexpectedly"},
		{"awaited panic", "echo 'panic: boom'; exit 2", wait, "panic: boom"},
		{"fatal error", "echo 'fatal error: out of memory' >&2; exit 2", wait, "out of memory"},
		{"data race", "echo 'WARNING: DATA RACE'; echo done; exec sleep 600", printed, "DATA RACE"},
		{"recovered panic", "echo 'http: panic serving x'; echo done; exec sleep 600", printed, "panic serving"},
		{"ignored", "echo 'panic: boom'", func(p *Process) { exit(p); p.IgnoreFailure() }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &recorder{T: t}
			p := StartProcess(r, "program", shell(c.script))
			c.act(p)
			r.cleanups[0]()
			if p.Running() || (r.errors == "") != (c.want == "") || !strings.Contains(r.errors, c.want) {
				t.Errorf("running = %t, errors = %q, want %q", p.Running(), r.errors, c.want)
			}
		})
	}
}

func TestRestartAppendsToTheLog(t *testing.T) {
	t.Setenv("CONSUL_HTTP_ADDR", "inherited")
	command := shell("echo $WORD$CONSUL_HTTP_ADDR; exec sleep 600")
	command.Wrapper = []string{"env", "WORD=first"}
	p := StartProcess(t, "program", command)
	Must(t, p.WaitLog("first"))
	if p.Start() == nil {
		t.Error("a running program was started again")
	}
	Must(t, p.Freeze())
	Must(t, p.Thaw())
	p.Args = []string{"second"}
	Must(t, p.RestartWith("echo"))
	if code, err := p.Wait(Timeout); code != 0 || err != nil || p.Log() != "first\nsecond\n" || p.LatestLog() != "second\n" {
		t.Errorf("code %d, error %v, log %q, latest log %q", code, err, p.Log(), p.LatestLog())
	}
}

func TestStopKillsAfterTheLimit(t *testing.T) {
	p := NewProcess(t, "program", shell("trap '' TERM; echo ready; sleep 600"))
	p.Group = true
	Must(t, p.Start())
	Must(t, p.WaitLog("ready"))
	if _, err := p.StopWith(syscall.SIGTERM, time.Millisecond); err == nil || p.Running() {
		t.Errorf("error %v, running = %t", err, p.Running())
	}
}

func TestAwaitEndsWithTheProgram(t *testing.T) {
	p := StartProcess(t, "program", shell("echo bad flag; exit 3"))
	err := p.Await(time.Hour, func() error { return errors.New("not ready") })
	if code, _ := p.Wait(Timeout); code != 3 || err == nil || !strings.Contains(err.Error(), "bad flag") {
		t.Errorf("code %d, error %v", code, err)
	}
}
