package agent

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestReadyWaitsForJoin(t *testing.T) {
	server := start(t, t.TempDir())
	path := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	expect := func(want string) {
		t.Helper()
		l.SetReadDeadline(time.Now().Add(patience))
		b := make([]byte, 100)
		if n, err := l.Read(b); err != nil || string(b[:n]) != want {
			t.Fatalf("got %q, %v, want %q", b[:max(n, 0)], err, want)
		}
	}
	client, err := newSubject(t, ports(t), fmt.Sprintf(`node_name = "c1" bind_addr = "127.0.0.1" data_dir = %q retry_join = ["127.0.0.1:%d"]`, t.TempDir(), freePort(t)))
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	defer client.Stop()
	client.eventually("a join fails", func() bool { return strings.Contains(client.log.String(), "failed to join") })
	if err := client.Reload(); err != nil {
		t.Fatal(err)
	}
	notify("STATUS=marker") // arrives first only if the agent has sent nothing
	expect("STATUS=marker")
	client.put(fmt.Sprintf("/v1/agent/join/127.0.0.1:%d", server.Cfg.Network.Ports.SerfLAN), "")
	expect("READY=1")
}
