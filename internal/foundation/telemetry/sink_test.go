package telemetry

import (
	"log/slog"
	"net"
	"testing"
	"time"
)

func TestSinkFollowsAddressChange(t *testing.T) {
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
		s := &sink{protocol: statsd, address: old.LocalAddr().String(), log: slog.New(slog.DiscardHandler)}
		t.Cleanup(s.close)
		if err := s.connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.address = moved.LocalAddr().String() // The name resolves to another address now.
		if oldRefuses {
			old.Close()
		} else {
			s.resolvedAt = s.resolvedAt.Add(-resolveAfter)
		}
		for attempt := 0; ; attempt++ {
			s.write("a", nil, point{value: 1, kind: "c"})
			s.flush(t.Context())
			moved.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
			if _, _, err := moved.ReadFrom(make([]byte, 64)); err == nil {
				break
			} else if attempt == 100 {
				t.Fatalf("old address refuses: %t: %v", oldRefuses, err)
			}
		}
	}
}
