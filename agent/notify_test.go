package agent

import (
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// listenAsSystemd sets NOTIFY_SOCKET and returns a function that checks the next notification.
func listenAsSystemd(t *testing.T) func(want string) {
	path := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func(want string) {
		t.Helper()
		l.SetReadDeadline(time.Now().Add(waitTimeout))
		b := make([]byte, 100)
		if n, err := l.Read(b); err != nil || string(b[:n]) != want {
			t.Fatalf("got %q, %v, want %q", b[:max(n, 0)], err, want)
		}
	}
}

func TestReadyWaitsForJoin(t *testing.T) {
	server := start(t, t.TempDir())
	expect := listenAsSystemd(t)
	client, err := newTestAgent(t, ports(t), fmt.Sprintf(`node_name = "c1" bind_addr = "127.0.0.1" data_dir = %q retry_join = ["127.0.0.1:%d"]`, t.TempDir(), freePort(t)))
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	defer client.Stop()
	client.eventually("a join fails", func() bool { return strings.Contains(client.log.String(), "problem=join_failed") })
	if err := client.Reload(); err != nil {
		t.Fatal(err)
	}
	notify("STATUS=marker") // arrives first only if the agent has sent nothing
	expect("STATUS=marker")
	client.put(fmt.Sprintf("/v1/agent/join/127.0.0.1:%d", server.Cfg.Network.Ports.SerfLAN), "")
	expect("READY=1")
}

func TestReadyTimeout(t *testing.T) {
	alone := start(t, t.TempDir())
	expect := listenAsSystemd(t)
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := &readiness{pools: alone.readiness.pools,
			lifecycle: &lifecycle{ctx: t.Context(), Log: slog.New(slog.NewTextHandler(&log, nil))}}
		started := time.Now()
		time.Sleep(20 * time.Second) // a slow start counts toward the limit
		r.notifyReady(started, true)
		r.tasks.Wait()
		if waited := time.Since(started); waited != 50*time.Second || !strings.Contains(log.String(), "retry_join has not succeeded") {
			t.Errorf("ready after %s with log %q, want 50s and a warning", waited, log.String())
		}
	})
	expect("READY=1")
}

func TestSlowStartExtendsTimeout(t *testing.T) {
	expect := listenAsSystemd(t)
	synctest.Test(t, func(t *testing.T) {
		if err := extendingStartTimeout(func() error { time.Sleep(12 * time.Second); return nil }); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
	})
	notify("STATUS=marker")
	expect("EXTEND_TIMEOUT_USEC=60000000")
	expect("EXTEND_TIMEOUT_USEC=60000000")
	expect("STATUS=marker")
}
