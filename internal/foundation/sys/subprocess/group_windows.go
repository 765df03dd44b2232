package subprocess

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// ntResumeProcess replaces ResumeThread, whose thread handle os/exec does not expose.
var ntResumeProcess = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")

// A Group is a command and its descendants: a job object.
type Group struct {
	Cmd *exec.Cmd
	// Foreground lets the command receive Ctrl+C from the console.
	Foreground bool
	// Guarded kills the group if this process ends before Wait returns.
	Guarded bool

	mu  sync.Mutex // guards job, and delays Signal until the command is in it
	job windows.Handle
}

// Start starts the command. If it succeeds, the caller must call Wait and then Release.
func (g *Group) Start() error {
	err := g.start()
	if err != nil && g.Cmd.Process != nil {
		_ = g.Cmd.Process.Kill()
		_ = g.Wait() // reports the kill
	}
	return err
}

func (g *Group) start() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	// The command starts suspended, so that it cannot create a process outside the job.
	g.Cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED, CmdLine: shellCommandLine(g.Cmd.Args)}
	if !g.Foreground {
		g.Cmd.SysProcAttr.CreationFlags |= windows.CREATE_NEW_PROCESS_GROUP
	}
	if err := g.Cmd.Start(); err != nil {
		return err
	}
	var jobErr error
	err := g.Cmd.Process.WithHandle(func(process uintptr) { jobErr = g.resumeInJob(process) })
	return errors.Join(err, jobErr)
}

func (g *Group) resumeInJob(process uintptr) (err error) {
	if g.job, err = windows.CreateJobObject(nil, nil); err != nil {
		return fmt.Errorf("create job object: %w", err)
	}
	if err := g.limit(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE); err != nil {
		return fmt.Errorf("guard job object: %w", err)
	}
	if err := windows.AssignProcessToJobObject(g.job, windows.Handle(process)); err != nil {
		return fmt.Errorf("assign process to job object: %w", err)
	}
	if status, _, _ := ntResumeProcess.Call(process); windows.NTStatus(status) != windows.STATUS_SUCCESS {
		return fmt.Errorf("resume process: %w", windows.NTStatus(status))
	}
	return nil
}

// limit replaces the limit flags of a guarded job. The caller holds mu.
func (g *Group) limit(flags uint32) error {
	if !g.Guarded {
		return nil
	}
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = flags
	var pinner runtime.Pinner // the call takes the address as an integer
	pinner.Pin(limits)
	defer pinner.Unpin()
	_, err := windows.SetInformationJobObject(g.job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	return err
}

// Release does nothing: on this platform, Wait lets the remaining descendants outlive this process.
func (*Group) Release() {}

// Wait waits for the command. Descendants that outlive it keep running.
func (g *Group) Wait() error {
	err := g.Cmd.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		_ = g.limit(0)
		_ = windows.CloseHandle(g.job)
		g.job = 0
	}
	return err
}

// killedExitCode is the exit code of a killed process. It is not 1, which a script check reports as a warning.
const killedExitCode = 255

// Signal kills the group, because Windows cannot deliver signals. It ignores SIGHUP, which requests a reload.
func (g *Group) Signal(s os.Signal) error {
	if s == syscall.SIGHUP {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job == 0 {
		return os.ErrProcessDone
	}
	return windows.TerminateJobObject(g.job, killedExitCode)
}
