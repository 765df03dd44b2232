package winservice

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"
)

const (
	eventSource = "Lictor"
	// stopWaitHint is the time in milliseconds that stopping may take. It covers a graceful leave.
	stopWaitHint = 30_000
)

// Run calls main and returns its exit code. In a service, stop and shutdown requests arrive on signals as SIGTERM and
// parameter changes as SIGHUP; standard output is discarded and standard error goes to the Application event log.
func Run(signals chan<- os.Signal, main Main) int {
	if !startedByServiceManager() {
		return main(os.Stdout, os.Stderr)
	}
	// At system shutdown the console event would be a second SIGTERM, which aborts the graceful leave. Without any
	// subscriber it would end the process.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM)
	signal.Stop(signals)
	h := &handler{main: main, signals: signals}
	if err := svc.Run(eventSource, h); err != nil { // Windows ignores the name of a service that has its own process.
		fmt.Fprintf(eventWriter{}, "failed to connect to the service control manager: %v", err)
		return 1
	}
	return h.exitCode
}

// startedByServiceManager reports whether the parent process is services.exe. Unlike svc.IsWindowsService, it does not
// require the parent to run in session 0.
func startedByServiceManager() bool {
	snapshot, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPPROCESS, 0)
	if err != nil {
		return false
	}
	defer windows.CloseHandle(snapshot)
	parent := uint32(os.Getppid())
	entry := windows.ProcessEntry32{Size: uint32(unsafe.Sizeof(windows.ProcessEntry32{}))}
	for err = windows.Process32First(snapshot, &entry); err == nil; err = windows.Process32Next(snapshot, &entry) {
		if entry.ProcessID == parent {
			return strings.EqualFold(windows.UTF16ToString(entry.ExeFile[:]), "services.exe")
		}
	}
	return false
}

type handler struct {
	main     Main
	signals  chan<- os.Signal
	exitCode int
}

// Execute implements svc.Handler.
func (h *handler) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (serviceSpecific bool, code uint32) {
	done := make(chan int, 1)
	go func() { done <- h.main(io.Discard, eventWriter{}) }()
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown | svc.AcceptParamChange}
	var reload, stop chan<- os.Signal // set while that signal is waiting for delivery
	stopping := false
	for {
		select {
		case exit := <-done:
			// An agent that stops without leaving exits with 1, which must not trigger the service's recovery actions.
			if !stopping {
				h.exitCode = exit
			}
			return h.exitCode != 0, uint32(h.exitCode)
		case reload <- syscall.SIGHUP:
			reload = nil
		case stop <- syscall.SIGTERM:
			stop = nil
		case r := <-requests:
			switch {
			case r.Cmd == svc.Interrogate:
				status <- r.CurrentStatus
			case stopping:
			case r.Cmd == svc.ParamChange:
				reload = h.signals
			case r.Cmd == svc.Stop, r.Cmd == svc.Shutdown:
				stopping, stop, reload = true, h.signals, nil
				status <- svc.Status{State: svc.StopPending, WaitHint: stopWaitHint}
			}
		}
	}
}

// eventWriter records each write as an error in the Application event log.
type eventWriter struct{}

func (eventWriter) Write(p []byte) (int, error) {
	log, err := eventlog.Open(eventSource)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	if err := log.Error(1, strings.ReplaceAll(string(p), "\x00", "")); err != nil {
		return 0, err
	}
	return len(p), nil
}
