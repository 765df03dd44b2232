package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// startWithBrokenOutput starts lictor with standard output and error on a pipe that is full and never read, or has no reader.
func (im *testImage) startWithBrokenOutput(hung bool, args ...string) *exec.Cmd {
	reader, writer, err := os.Pipe()
	im.must(err)
	defer writer.Close()
	if hung {
		im.Cleanup(func() { reader.Close() })
		im.must(writer.SetWriteDeadline(time.Now().Add(500 * time.Millisecond)))
		if _, err := writer.Write(make([]byte, 4<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
			im.Fatalf("filling the pipe: %v", err)
		}
	} else {
		im.must(reader.Close())
	}
	cmd := im.command("lictor", args...)
	cmd.Stdout, cmd.Stderr = writer, writer
	im.must(cmd.Start())
	im.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}

func TestAgentAndProxySurviveBrokenOutput(t *testing.T) {
	tier.Slow(t)
	for name, hung := range map[string]bool{"closed": false, "hung": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			im := newTestImage(t)
			agent := im.startWithBrokenOutput(hung, "agent", "-server", "-bootstrap", "-data-dir=data", "-bind=127.0.0.1", "-log-level=debug",
				"-enable-script-checks", "-hcl=leave_on_terminate = true connect { enabled = true }", im.portsFlag())
			im.await("PUT", "/v1/kv/a", "value", "200 true")
			im.restart(0, "Agent restarted")

			im.await("PUT", "/v1/agent/check/register", `{"Name": "c", "Args": ["grep", "SigIgn", "/proc/self/status"], "Interval": "1s"}`, "200 ")
			im.await("GET", "/v1/agent/checks", "", "SigIgn")
			_, mask, _ := strings.Cut(im.request("GET", "/v1/agent/checks", ""), `SigIgn:\t`)
			if ignored, err := strconv.ParseUint(mask[:16], 16, 64); err != nil || ignored&(1<<(syscall.SIGPIPE-1)) != 0 {
				t.Errorf("a script check ignores the signals %x: %v", ignored, err)
			}
			im.must(agent.Process.Signal(syscall.SIGUSR1)) // dumps metrics to standard error

			proxy := im.startWithBrokenOutput(hung, "connect", "proxy", fmt.Sprintf("-http-addr=127.0.0.1:%d", im.http), "-service=web", "-log-level=debug",
				fmt.Sprintf("-listen=127.0.0.1:%d", testport.ReserveN(t, 1)[0]), fmt.Sprintf("-service-addr=127.0.0.1:%d", im.http), "-register")
			im.await("GET", "/v1/health/service/web-proxy?passing", "", "web-proxy")

			for _, cmd := range []*exec.Cmd{proxy, agent} {
				im.must(cmd.Process.Signal(syscall.SIGTERM))
				if err := cmd.Wait(); err != nil {
					t.Errorf("%s: %v", cmd.Args[1], err)
				}
			}
		})
	}
}

func TestFailedStartExitsDespiteHungOutput(t *testing.T) {
	tier.Slow(t)
	cmd := newTestImage(t).startWithBrokenOutput(true, "agent", "-hcl=no_such_key = 1")
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("got %v", err)
	}
}

func TestOtherCommandsEndAtAClosedPipe(t *testing.T) {
	cmd := newTestImage(t).startWithBrokenOutput(false, "version")
	if err := cmd.Wait(); cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE {
		t.Errorf("got %v", err)
	}
}
