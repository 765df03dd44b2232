package subprocess

import (
	"context"
	"testing"
)

// A surviving child holds the output open, which Run reports as an error. Only a guarded command runs under a lock.
func TestGuardedCommandIsKilledWithItsStrays(t *testing.T) {
	var d Drainer
	defer d.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const script = `timeout 60 sh -c 'timeout 60 sh -c "echo started; exec sleep 60"; :'; :`
	code, err := Run(ctx, Command{Args: []string{"sh", "-c", script}, Output: writerFunc(func([]byte) { cancel() }), Drainer: &d, Guarded: true})
	if code != -1 || err != nil {
		t.Errorf("got %d, %v; want a killed command without survivors", code, err)
	}
}
