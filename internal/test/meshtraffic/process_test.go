//go:build meshtraffic && linux

package meshtraffic

import (
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	root     = "../../.."
	patience = 2 * time.Minute
)

func TestMain(m *testing.M) {
	interfaces, err := net.Interfaces()
	if err != nil {
		log.Fatal(err)
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			log.Fatal("these tests need a new network namespace: run make mesh-test")
		}
	}
	out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput()
	if err != nil {
		log.Fatalf("enable the loopback interface: %v: %s", err, out)
	}
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually repeats try until it succeeds. It gives up early if the test has failed in the background.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if t.Failed() || time.Now().After(deadline) {
			t.Fatalf("waiting until %s: %v", what, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func listening(t *testing.T, addr string) {
	t.Helper()
	eventually(t, addr+" is open", func() error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// command returns a command that inherits no environment variable except PATH, and dies with the test binary.
func command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run returns the output of a program, which it kills if it hangs.
func run(program string, args ...string) (string, error) {
	var output strings.Builder
	cmd := command(program, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	err := cmd.Start()
	if err == nil {
		err = wait(cmd)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", cmd, err, output.String())
	}
	return output.String(), err
}

func wait(cmd *exec.Cmd) error {
	timer := time.AfterFunc(patience, func() { cmd.Process.Kill() })
	defer timer.Stop()
	return cmd.Wait()
}

type process struct {
	*exec.Cmd
	logPath string
}

// start runs a command until the test ends, and prints the end of its output if the test fails.
func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd, filepath.Join(t.TempDir(), "log")}
	file, err := os.Create(p.logPath)
	must(t, err)
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		output := p.output(t)
		if strings.Contains(output, "panic") {
			t.Errorf("%s panicked:\n%s", cmd, output)
		} else if t.Failed() && output != "" {
			t.Logf("output of %s:\n%s", cmd, output[max(0, len(output)-700):])
		}
	})
	return p
}

func (p *process) output(t *testing.T) string {
	text, err := os.ReadFile(p.logPath)
	must(t, err)
	return string(text)
}

// expect waits until the process has printed text.
func (p *process) expect(t *testing.T, text string) {
	t.Helper()
	eventually(t, p.Path+" prints "+text, func() error {
		output := p.output(t)
		if !strings.Contains(output, text) {
			return fmt.Errorf("it printed %q", output)
		}
		return nil
	})
}
