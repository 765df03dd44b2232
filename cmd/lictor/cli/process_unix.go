//go:build unix

package cli

import (
	"os"
	"os/signal"
	"syscall"
)

// NotifyMetricsDump subscribes to the signal that triggers a metrics dump.
func NotifyMetricsDump(to chan<- os.Signal) { signal.Notify(to, syscall.SIGUSR1) }

// notifyUserSignals subscribes to the user-defined signals.
func notifyUserSignals(to chan<- os.Signal) { signal.Notify(to, syscall.SIGUSR1, syscall.SIGUSR2) }
