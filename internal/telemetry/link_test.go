package telemetry

import (
	"log/slog"
	"net"
	"testing"
	"time"
)

func TestMovedCollectorIsFound(t *testing.T) {
	for _, oldRefuses := range []bool{true, false} {
		listen := func() net.PacketConn {
			conn, err := net.ListenPacket("udp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return conn
		}
		old, moved := listen(), listen()
		l := &link{dialect: statsd, address: old.LocalAddr().String(), log: slog.New(slog.DiscardHandler)}
		t.Cleanup(l.close)
		if err := l.connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		l.address = moved.LocalAddr().String() // The name resolves to another address now.
		if oldRefuses {
			old.Close()
		} else {
			l.resolved = l.resolved.Add(-resolveAfter)
		}
		for attempt := 0; ; attempt++ {
			l.write("a", nil, point{value: 1, kind: "c"})
			l.flush(t.Context())
			moved.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
			if _, _, err := moved.ReadFrom(make([]byte, 64)); err == nil {
				break
			} else if attempt == 100 {
				t.Fatalf("old address refuses: %t: %v", oldRefuses, err)
			}
		}
	}
}
