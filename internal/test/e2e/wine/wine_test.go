//go:build e2e

// Package wine tests bin/lictor.exe under Wine. Run it with `make e2e SUITE=windows`.
package wine

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	exe     = `C:\lictor.exe`
	timeout = 90 * time.Second
)

// prefix is the directory of a private Wine installation.
type prefix string

func newPrefix(t *testing.T) prefix {
	w := prefix(t.TempDir())
	shutdown := func() {
		start(t, w.command("wineserver", "--kill")).wait(t)
		start(t, w.command("wineserver", "--wait")).wait(t)
	}
	t.Cleanup(shutdown)
	// A persistent server keeps the service control manager running between commands.
	boot := func() {
		start(t, w.command("wineserver", "--persistent=300")).expect(t, 0, "")
		w.start(t, "cmd", "/c", "exit").expect(t, 0, "")
	}
	boot()
	w.installProcessPrng(t)
	w.installLictor(t)
	shutdown() // The service does not start during the boot that creates the prefix.
	boot()
	return w
}

// installProcessPrng adds a function that the Go runtime needs and Wine 8 lacks, as a DLL that forwards to RtlGenRandom.
func (w prefix) installProcessPrng(t *testing.T) {
	dll := w.path("windows/system32/bcryptprimitives.dll")
	if _, err := os.Stat(dll); err == nil {
		return
	}
	w.write(t, "prng.def", "LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n")
	proccluster.Run(t, "ld", "-m", "i386pep", "--shared", "--entry=0", "-o", dll, w.path("prng.def"))
}

// installLictor copies the binary and changes two constants of Go's standard library, which Wine 8 cannot run otherwise.
func (w prefix) installLictor(t *testing.T) {
	binary, err := os.ReadFile(proccluster.Bin("lictor.exe"))
	proccluster.Must(t, err)
	for _, patch := range []struct{ name, from, to string }{
		// Wine rejects this code (MOVL $code, BX), without which Go opens no UDP socket. The copy repeats SIO_UDP_CONNRESET instead.
		{"SIO_UDP_NETRESET", "\xbb\x0f\x00\x00\x98", "\xbb\x0c\x00\x00\x98"},
		// os.RemoveAll takes its fallback after one of these three statuses. Wine returns STATUS_NOT_IMPLEMENTED, which replaces the last.
		{"STATUS_NOT_SUPPORTED", "\x03\x00\x00\xc0\x0d\x00\x00\xc0\xbb\x00\x00\xc0", "\x03\x00\x00\xc0\x0d\x00\x00\xc0\x02\x00\x00\xc0"},
	} {
		if n := bytes.Count(binary, []byte(patch.from)); n != 1 {
			t.Fatalf("found %s %d times in lictor.exe, want 1; adapt installLictor to this Go version", patch.name, n)
		}
		binary = bytes.Replace(binary, []byte(patch.from), []byte(patch.to), 1)
	}
	w.write(t, "lictor.exe", string(binary))
}

// path returns the host path of a file on drive C.
func (w prefix) path(name string) string { return filepath.Join(string(w), "drive_c", name) }

func (w prefix) write(t *testing.T, name, content string) {
	t.Helper()
	proccluster.Must(t, os.WriteFile(w.path(name), []byte(content), 0o700))
}

// read returns the content of a file on drive C, or "" if it does not exist yet.
func (w prefix) read(name string) string {
	content, _ := os.ReadFile(w.path(name))
	return string(content)
}

// command runs a Wine program without address randomization. Debian's Wine has no preloader to reserve its fixed addresses, so a process
// whose random heap covers one exits with "failed to map the shared user data".
func (w prefix) command(name string, args ...string) proccluster.Command {
	// The overrides skip the Mono and Gecko downloads and the desktop menu entries.
	env := proccluster.Environ("WINEPREFIX="+string(w), "WINEDEBUG=-all,err+all", "WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe=", "DISPLAY=")
	return proccluster.Command{Wrapper: []string{"setarch", "--addr-no-randomize"}, Path: name, Args: args, Env: env}
}

func (w prefix) start(t *testing.T, args ...string) process {
	t.Helper()
	return start(t, w.command("wine", args...))
}

type process struct{ *proccluster.Process }

func start(t *testing.T, command proccluster.Command) process {
	t.Helper()
	return process{proccluster.StartProcess(t, command.Path+" "+strings.Join(command.Args, " "), command)}
}

func (p process) wait(t *testing.T) int {
	t.Helper()
	code, err := p.Wait(timeout)
	proccluster.Must(t, err)
	return code
}

func (p process) expect(t *testing.T, code int, text string) {
	t.Helper()
	if got := p.wait(t); got != code || !strings.Contains(p.Log(), text) {
		t.Fatalf("%s: exit code %d, want %d and output with %q", p.Name, got, code, text)
	}
}

// await polls get until its result contains want.
func await(t *testing.T, want string, get func() string) {
	t.Helper()
	proccluster.Must(t, proccluster.Poll(timeout, proccluster.Contains(get, want)))
}
