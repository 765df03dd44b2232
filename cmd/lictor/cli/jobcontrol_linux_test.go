package cli

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// rerunOnTerminal runs the current test in a process that has a controlling terminal. It reports false in that process.
func rerunOnTerminal(t *testing.T) bool {
	t.Helper()
	if os.Getenv("TEST_ON_TERMINAL") != "" {
		return false
	}
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no pseudoterminal:", err)
	}
	defer master.Close()
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdin = append(os.Environ(), "TEST_ON_TERMINAL=1"), terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return true
}

// Wait may send a signal before it notices the exit. A released process has the ID -1, so its group's signal would go to process 1.
func TestChildOnATerminalKeepsItsIDUntilWaitReturns(t *testing.T) {
	if rerunOnTerminal(t) {
		return
	}
	child, err := new(Console).Start(ChildCommand{Args: []string{"true"}})
	if err != nil {
		t.Fatal(err)
	}
	child.done <- <-child.done // waits for the exit
	if pid := child.group.Cmd.Process.Pid; pid <= 0 {
		t.Errorf("a signal would go to process %d", -pid)
	}
	if err := child.Wait(nil, nil); err != nil {
		t.Error(err)
	}
}
