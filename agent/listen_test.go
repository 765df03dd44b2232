package agent

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"lictor/agent/config"
)

// listen does not remove a socket that another process is listening on.
func TestUnixSocketInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "http.sock")
	other, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if l, err := listen(config.Listen{Network: "unix", Address: path}, &config.Default().Network.Sockets); !errors.Is(err, unix.EADDRINUSE) {
		l.Close()
		t.Fatalf("got %v, want EADDRINUSE", err)
	}
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal("the other listener's socket was removed:", err)
	}
	conn.Close()
}

// listen keeps a file at the path of a socket, and does not blame another process.
func TestFileAtSocketPath(t *testing.T) {
	path := filepath.Join(t.TempDir(), "http.sock")
	if err := os.WriteFile(path, []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := listen(config.Listen{Network: "unix", Address: path}, &config.Default().Network.Sockets)
	if err == nil {
		l.Close()
		t.Fatal("the file was replaced")
	}
	if text := portError("ports.http", err).Error(); !strings.Contains(text, path+" exists and is not a socket") || strings.Contains(text, "another process") {
		t.Errorf("got %s", text)
	}
	if data, err := os.ReadFile(path); err != nil || string(data) != "data" {
		t.Errorf("the file has %q, %v", data, err)
	}
}
