//go:build unix

package signals

import (
	"os"
	"syscall"
	"testing"
)

// Without a handler from package initialization, the signal would kill the test.
func TestSignalBeforeFirstCall(t *testing.T) {
	if err := syscall.Kill(os.Getpid(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if got := <-Received(); got != os.Interrupt {
		t.Errorf("received %v", got)
	}
}
