package cli

import (
	"log"
	"os"
	"os/signal"
	"syscall"

	"lictor/internal/foundation/logging"
)

// SurviveBrokenOutput is for commands that serve requests. For the rest of the process's life, a write to a closed pipe fails
// instead of ending it, and a write to Err waits at most a second for a reader that hangs. The command must write to Out only
// through package logging.
func (c *Console) SurviveBrokenOutput() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit signal.Ignore
	guarded := logging.Guard(c.Err)
	if c.Err == os.Stderr {
		log.SetOutput(guarded) // net/http and other libraries write there
	}
	c.Err = guarded
}
