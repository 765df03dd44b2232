package proccluster

import (
	"slices"
	"syscall"
)

// sandboxInit is the first process of a sandbox. It hides the cgroups, so that Nomad cannot create any, and runs the program as a
// user other than root, which PostgreSQL requires. When it exits, Linux kills every process in the sandbox.
const sandboxInit = `
trap exit TERM
mount -t tmpfs none /sys/fs/cgroup || exit
setsid unshare --map-user=65534 --map-group=65534 "$@" &
wait $!
`

// A Daemon is a program in its own PID, mount and IPC namespaces, so that it leaves no process, mount or shared memory behind.
type Daemon struct{ *Process }

// StartDaemon starts a daemon that runs until the test ends. It needs root.
func StartDaemon(t TB, name string, command Command) Daemon {
	t.Helper()
	sandbox := []string{"unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--ipc", "sh", "-c", sandboxInit, "sh"}
	command.Wrapper = slices.Concat(command.Wrapper, sandbox)
	d := Daemon{NewProcess(t, name, command)}
	d.Group = true
	Must(t, d.Start())
	t.Cleanup(func() {
		if d.Running() {
			Must(t, d.Crash())
		}
	})
	return d
}

// Crash ends the program and all its descendants with SIGKILL. Unlike Kill, it waits for the descendants.
func (d Daemon) Crash() error {
	_, err := d.StopWith(syscall.SIGTERM, Timeout)
	return err
}
