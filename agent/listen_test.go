package agent

import (
	"errors"
	"net"
	"path/filepath"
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
