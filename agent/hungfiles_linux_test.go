package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/agent/config"
	"lictor/internal/foundation/abandon"
	"lictor/internal/test/kit/tier"
)

// A hungFile is a named pipe without a writer, which stands for a file on a hung mount. It has a second name, by which the test
// reaches the readers after the file was replaced.
type hungFile struct {
	t    *testing.T
	pipe string
}

// hang replaces the file at path. Readers get an empty file when the test ends.
func hang(t *testing.T, path string) hungFile {
	t.Helper()
	h := hungFile{t, filepath.Join(t.TempDir(), "pipe")}
	if err := errors.Join(syscall.Mkfifo(h.pipe, 0o600), os.Link(h.pipe, h.pipe+".link"), os.Rename(h.pipe+".link", path)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		os.Remove(path)
		h.answer("")
	})
	return h
}

// answer gives text to the waiting readers, and reports whether there were any.
func (h hungFile) answer(text string) bool {
	f, err := os.OpenFile(h.pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.WriteString(text)
	return err == nil
}

// holdReader waits for a reader, which then stays blocked until the test ends.
func (h hungFile) holdReader(s *testAgent) {
	s.eventually("the agent reads the file", func() bool {
		f, err := os.OpenFile(h.pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err == nil {
			h.t.Cleanup(func() { f.Close() })
		}
		return err == nil
	})
}

func TestReloadAbandonsHungConfiguration(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	write(t, dir, "base.hcl", serverHCL(t, t.TempDir()))
	s := startFromFiles(t, config.Options{Paths: []string{dir}})
	s.files.Timeout = time.Second
	file := filepath.Join(dir, "service.hcl")
	h := hang(t, file)
	if status, body := s.call("PUT", "/v1/agent/reload", ""); status != 500 || !strings.Contains(body, "read "+dir+": the file system did not respond") {
		t.Errorf("reload: got %d %q, want an error that names the directory", status, body)
	}
	if err := (process{s.Agent}).checkStartup(); !abandon.Hung(err) {
		t.Errorf("restart: got %v, want a refusal", err)
	}

	s.files.Timeout = abandon.FileTimeout
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	write(t, dir, "service.hcl", `service { name = "new" }`)
	if err := s.Reload(); err != nil {
		t.Fatalf("reload beside a read that still hangs: %v", err)
	}
	s.eventually("the abandoned reads get their result", func() bool { return h.answer(`service { name = "stale" }`) })
	s.eventually("the abandoned reads have ended", func() bool { return !h.answer("") })
	if services := s.get("/v1/agent/services"); !strings.Contains(services, `"new"`) || strings.Contains(services, "stale") {
		t.Errorf("got services %s, want only the new one", services)
	}
}

func TestReloadAbandonsHungFiles(t *testing.T) {
	for name, setting := range map[string]string{
		"CA":      `tls { https { ca_file = %q } }`,
		"at rest": `encryption_at_rest { enabled = true key_file = %q }`,
	} {
		t.Run(name, func(t *testing.T) {
			s, file := start(t, t.TempDir()), filepath.Join(t.TempDir(), "hung")
			s.files.Timeout = 2 * time.Second
			hang(t, file)
			s.configure(fmt.Sprintf(setting, file), `service { name = "new" }`)
			if err := s.Reload(); !errors.Is(err, abandon.ErrTimeout) || !strings.Contains(err.Error(), file) {
				t.Errorf("got %v, want a timeout that names the file", err)
			}
			if services := s.get("/v1/agent/services"); strings.Contains(services, "new") {
				t.Errorf("the failed reload registered %s", services)
			}
			s.files.Timeout = abandon.FileTimeout
			s.mustReload()
		})
	}
}

func TestStopEndsWaitsForHungCertificate(t *testing.T) {
	v := newTestCerts(t)
	file := filepath.Join(v.dir, "ca.pem")
	s := start(t, t.TempDir(), fmt.Sprintf(`tls { https { ca_file = %q } }`, file))
	s.files.Timeout = 0
	hang(t, file).holdReader(s) // the poller
	s.transport.certs.OnRefused(nil)

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := s.ReloadContext(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("reload with a deadline: got %v", err)
	}
	reloaded := make(chan error, 1)
	go func() { reloaded <- s.Reload() }()
	if err := s.Stop(); err != nil {
		t.Error(err)
	}
	if err := <-reloaded; !errors.Is(err, context.Canceled) {
		t.Errorf("reload during the stop: got %v", err)
	}
}

func TestReadyIsRepeatedForUnreadNotifySocket(t *testing.T) {
	s := start(t, t.TempDir())
	path := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	for err == nil {
		err = notify("STATUS=filler")
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("fill the socket's queue: %v", err)
	}
	s.mustReload()
	if !strings.Contains(s.log.String(), "NOTIFY_SOCKET is not being read") {
		t.Error("the log does not name the socket")
	}
	l.SetReadDeadline(time.Now().Add(waitTimeout))
	for b := make([]byte, 100); ; {
		n, err := l.Read(b)
		if err != nil {
			t.Fatalf("READY=1 never arrived: %v", err)
		}
		if string(b[:n]) == "READY=1" {
			return
		}
	}
}
