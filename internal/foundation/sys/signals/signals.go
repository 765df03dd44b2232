// Package signals catches termination signals from early in the life of the process. Only package main imports it.
//
// Initializing the program's packages takes tens of milliseconds, and longer on a busy host. A handler that main installs
// would miss a signal in that time: SIGINT would kill a command that should exit cleanly, and SIGHUP would kill an agent
// that should reload. Go initializes a package once its imports are ready, so keep this one's imports minimal.
package signals

import (
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

// init reserves the main thread for the main goroutine, which must not access files. Linux prefers that thread for a signal even
// while it waits for a hung mount, and the signal then stays pending.
func init() { runtime.LockOSThread() }

var received = func() chan os.Signal {
	c := make(chan os.Signal, 8)
	signal.Notify(c, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	return c
}()

// Received returns the channel that delivers SIGINT, SIGTERM and SIGHUP, including those that arrived before main started.
func Received() chan os.Signal { return received }
