//go:build unix

package proccluster

import "syscall"

const sigStop, sigCont = syscall.SIGSTOP, syscall.SIGCONT

func setGroup(attr *syscall.SysProcAttr) { attr.Setpgid = true }

func (r *run) signal(signal syscall.Signal) error {
	if r.group {
		return syscall.Kill(-r.process.Pid, signal)
	}
	return r.process.Signal(signal)
}
