package proccluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// A Process is a program that can be started, stopped and started again. On Linux it dies with the program that started it.
//
// An exit is expected if Kill or Stop caused it, or if Wait was called for it, before or afterwards. Err reports all other exits.
//
// The exported fields take effect at the next Start. The methods are safe for concurrent use.
type Process struct {
	Command
	Name string
	// LogPath is the file to which every run appends its standard output and error.
	LogPath string
	// Group starts the program in its own process group, so that signals also reach its children.
	Group bool

	prepare func() error // called before each start, if set

	mu   sync.Mutex // guards runs, and the flags of each run
	runs []*run
}

// A run is one operating system process.
type run struct {
	process   *os.Process
	group     bool
	started   time.Time
	logOffset int64
	exited    chan struct{}
	state     *os.ProcessState // set before exited is closed

	expected, ignored bool
}

func (r *run) done() bool {
	select {
	case <-r.exited:
		return true
	default:
		return false
	}
}

// NewProcess returns a process that is not started yet, and supervises it until the test ends.
func NewProcess(t TB, name string, command Command) *Process {
	t.Helper()
	p := &Process{Command: command, Name: name, LogPath: filepath.Join(t.TempDir(), "log")}
	Supervise(t, p)
	return p
}

// StartProcess is NewProcess followed by Start.
func StartProcess(t TB, name string, command Command) *Process {
	t.Helper()
	p := NewProcess(t, name, command)
	Must(t, p.Start())
	return p
}

// Supervise registers a cleanup that kills p, fails the test if p.Err is not nil, and prints the end of the log if the test failed.
func Supervise(t TB, p *Process) {
	t.Helper()
	t.Cleanup(func() {
		t.Helper()
		p.Kill()
		if err := p.Err(); err != nil {
			t.Errorf("%v", err)
		}
		if t.Failed() && p.Starts() > 0 {
			t.Logf("end of the log of %s:\n%s", p.Name, p.LogTail())
		}
	})
}

// Start starts the program, which must not be running. It does not wait until the program is ready.
func (p *Process) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.runs); n > 0 && !p.runs[n-1].done() {
		return fmt.Errorf("start %s: already running", p.Name)
	}
	r, err := p.spawn()
	if err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	p.runs = append(p.runs, r)
	return nil
}

func (p *Process) spawn() (*run, error) {
	if p.prepare != nil {
		if err := p.prepare(); err != nil {
			return nil, err
		}
	}
	// A file, unlike a pipe, does not delay Wait when a child of the program keeps it open.
	log, err := os.OpenFile(p.LogPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return nil, err
	}
	cmd := p.Cmd(context.Background())
	cmd.Stdout, cmd.Stderr = log, log
	if p.Group {
		setGroup(cmd.SysProcAttr)
	}
	r := &run{group: p.Group, started: time.Now(), logOffset: info.Size(), exited: make(chan struct{})}
	started := make(chan error)
	go func() { // returns when the process exits
		defer pinThread()()
		err := cmd.Start()
		r.process = cmd.Process
		started <- err
		if err == nil {
			_ = cmd.Wait() // the state has the result
			r.state = cmd.ProcessState
			close(r.exited)
		}
	}()
	return r, <-started
}

// pinThread reserves the current thread until unpin is called. Linux kills a child when the thread that started it exits, and Go
// ends a thread when a goroutine exits while locked to it, as one that has entered a namespace does.
func pinThread() (unpin func()) {
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}

// latest returns the latest run, or nil before the first start.
func (p *Process) latest() *run {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.runs) == 0 {
		return nil
	}
	return p.runs[len(p.runs)-1]
}

func (p *Process) expectExit(r *run) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r.expected = true
}

// Kill sends SIGKILL and waits for the exit. It does nothing if the program is not running.
func (p *Process) Kill() {
	r := p.latest()
	if r == nil || r.done() {
		return
	}
	p.expectExit(r)
	_ = r.signal(syscall.SIGKILL) // fails if the process has just exited
	<-r.exited
}

// Stop sends SIGTERM and waits for the exit, with any exit code. It fails if the program is not running, or has to be killed
// after Timeout.
func (p *Process) Stop() error {
	_, err := p.StopWith(syscall.SIGTERM, Timeout)
	return err
}

// StopWith is Stop with another signal and limit. It returns the exit code as Wait does.
func (p *Process) StopWith(signal syscall.Signal, limit time.Duration) (code int, err error) {
	r := p.latest()
	if r == nil || r.done() {
		return 0, fmt.Errorf("%s is not running", p.Name)
	}
	p.expectExit(r)
	if err := r.signal(signal); err != nil {
		return 0, fmt.Errorf("signal %s: %w", p.Name, err)
	}
	return p.Wait(limit)
}

// Wait waits for the program to exit by itself, and returns its exit code, or -1 if a signal ended it. After limit, it kills the
// program and fails.
func (p *Process) Wait(limit time.Duration) (code int, err error) {
	r := p.latest()
	if r == nil {
		return 0, fmt.Errorf("%s was never started", p.Name)
	}
	p.expectExit(r)
	select {
	case <-r.exited:
	case <-time.After(limit):
	}
	if !r.done() {
		p.Kill()
		return -1, fmt.Errorf("%s did not exit within %s", p.Name, limit)
	}
	return r.state.ExitCode(), nil
}

// Restart kills the program, if it is running, and starts it again. For a graceful restart, call Stop first.
func (p *Process) Restart() error {
	p.Kill()
	return p.Start()
}

// RestartWith is Restart with another binary.
func (p *Process) RestartWith(binary string) error {
	p.Kill()
	p.Path = binary
	return p.Start()
}

// Signal sends a signal to the running program. If the signal ends the program, call Wait.
func (p *Process) Signal(signal syscall.Signal) error {
	r := p.latest()
	if r == nil || r.done() {
		return fmt.Errorf("%s is not running", p.Name)
	}
	return r.signal(signal)
}

// Freeze suspends the program with SIGSTOP. Its sockets stay open.
func (p *Process) Freeze() error { return p.Signal(sigStop) }

// Thaw resumes a frozen program.
func (p *Process) Thaw() error { return p.Signal(sigCont) }

// Running reports whether the program was started and has not exited.
func (p *Process) Running() bool {
	r := p.latest()
	return r != nil && !r.done()
}

// Exited returns a channel that is closed when the latest run exits, or nil before the first start.
func (p *Process) Exited() <-chan struct{} {
	if r := p.latest(); r != nil {
		return r.exited
	}
	return nil
}

// PID returns the process ID of the latest run, or 0 before the first start.
func (p *Process) PID() int {
	if r := p.latest(); r != nil {
		return r.process.Pid
	}
	return 0
}

// Starts returns the number of runs so far.
func (p *Process) Starts() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.runs)
}

// Err reports every unexpected exit, and every panic, fatal error or data race in the log.
func (p *Process) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	log := p.readLog(0)
	var errs []error
	for i, r := range p.runs {
		if r.ignored {
			continue
		}
		end := int64(len(log))
		if i+1 < len(p.runs) {
			end = min(end, p.runs[i+1].logOffset)
		}
		output := log[min(r.logOffset, end):end]
		if report := findCrash(output); report != "" {
			errs = append(errs, fmt.Errorf("run %d of %s crashed:\n%s", i+1, p.Name, report))
		} else if r.done() && !r.expected {
			errs = append(errs, fmt.Errorf("run %d of %s exited unexpectedly (%s):\n%s", i+1, p.Name, r.state, tail(output)))
		}
	}
	return errors.Join(errs...)
}

// IgnoreFailure excludes the latest run from Err. It is for known bugs of other programs.
func (p *Process) IgnoreFailure() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.runs); n > 0 {
		p.runs[n-1].ignored = true
	}
}
