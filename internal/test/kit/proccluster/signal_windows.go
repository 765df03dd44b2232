package proccluster

import "syscall"

// Windows supports only SIGKILL. Sending any other signal fails.
const sigStop, sigCont = syscall.Signal(-1), syscall.Signal(-1)

func setGroup(*syscall.SysProcAttr) {}

func (r *run) signal(signal syscall.Signal) error { return r.process.Signal(signal) }
