//go:build unix

package reexec

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func replaceProcess(path string, handoff []byte) error {
	// No child process may inherit the pipe.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	env := os.Environ()
	if handoff != nil {
		fd, err := inheritablePipe(handoff)
		if err != nil {
			return fmt.Errorf("pass on the agent's state: %w", err)
		}
		defer syscall.Close(fd)
		env = append(env, fmt.Sprintf("%s=%d", handoffVariable, fd))
	}
	// A reload would kill the new program until it has installed its handler. It reads the configuration anyway.
	signal.Ignore(syscall.SIGHUP)
	return syscall.Exec(path, os.Args, env)
}

// inheritablePipe returns the read end of a pipe that holds data. It never blocks; the reader detects truncated data.
func inheritablePipe(data []byte) (int, error) {
	var ends [2]int
	if err := syscall.Pipe(ends[:]); err != nil {
		return 0, err
	}
	defer syscall.Close(ends[1])
	err := syscall.SetNonblock(ends[1], true)
	if err == nil {
		_, err = syscall.Write(ends[1], data)
	}
	if err != nil {
		syscall.Close(ends[0])
	}
	return ends[0], err
}
