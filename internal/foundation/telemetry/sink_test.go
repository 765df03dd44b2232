package telemetry

import (
	"log/slog"
	"net"
	"testing"
	"time"

	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/tier"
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

func TestSinkReachesEitherAddressOfLocalhost(t *testing.T) {
	fakenet.ResolveToBothLoopbacks(t)
	for _, host := range []string{"127.0.0.1", "::1"} {
		t.Run(host, func(t *testing.T) {
			collector, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
			if err != nil {
				t.Skip(err)
			}
			defer collector.Close()
			_, port, _ := net.SplitHostPort(collector.LocalAddr().String())
			s := &sink{protocol: dogstatsd, address: "metrics.example.test.:" + port, log: slog.New(slog.DiscardHandler)}
			defer s.close()
			for attempt := 0; ; attempt++ {
				s.write("a", nil, point{value: 1, kind: "c"})
				s.flush(t.Context())
				collector.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
				if _, _, err := collector.ReadFrom(make([]byte, 64)); err == nil {
					break
				} else if attempt == 100 {
					t.Fatal(err)
				}
			}
			if err := s.connect(t.Context()); err != nil { // as after resolveAfter
				t.Fatal(err)
			}
			if got := s.conn.RemoteAddr().String(); got != collector.LocalAddr().String() {
				t.Errorf("the next lookup moved the sink to %s", got)
			}
		})
	}
}

// A dead first name server makes each lookup take longer than dialTimeout.
func TestSinkConnectsDespiteSlowLookups(t *testing.T) {
	tier.Slow(t)
	fakenet.ResolveToLoopback(t, func() bool { time.Sleep(dialTimeout + 200*time.Millisecond); return true })
	for _, retry := range []bool{true, false} {
		collector, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer collector.Close()
		_, port, _ := net.SplitHostPort(collector.LocalAddr().String())
		r := &Registry{cfg: Config{StatsdAddress: "metrics.example.test.:" + port, RetryFailedConnection: retry}, log: slog.New(slog.DiscardHandler)}
		p, err := newPusher(t.Context(), r)
		if err != nil {
			t.Fatalf("retry_failed_connection = %t: %v", retry, err)
		}
		defer p.close()
		for s, attempt := p.sinks[0], 0; ; attempt++ {
			s.retryAt = time.Time{}
			s.write("a", nil, point{value: 1, kind: "c"})
			s.flush(t.Context())
			collector.SetReadDeadline(time.Now().Add(time.Second))
			if _, _, err := collector.ReadFrom(make([]byte, 64)); err == nil {
				break
			} else if attempt == 4 {
				t.Fatalf("retry_failed_connection = %t: %v", retry, err)
			}
		}
	}
}
