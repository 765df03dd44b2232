package gossip

import (
	"syscall"
	"testing"
	"time"
)

// BenchmarkIdle reports the CPU use, in microseconds per second, of a lone server's LAN and WAN pools. Run it with -benchtime 1x:
// an iteration takes ten seconds.
func BenchmarkIdle(b *testing.B) {
	for _, kind := range []Kind{LAN, WAN} {
		cfg := simConfig(1)
		cfg.Kind, cfg.Tags = kind, serverTags()
		cfg.BindAddr, cfg.DataDir = "127.0.0.1", b.TempDir()
		p, err := New(cfg)
		if err != nil {
			b.Fatal(err)
		}
		if err := p.Start(); err != nil {
			b.Fatal(err)
		}
		defer p.Stop()
	}
	const duration = 10 * time.Second
	start := cpu()
	for b.Loop() {
		time.Sleep(duration)
	}
	b.ReportMetric(float64((cpu()-start).Microseconds())/float64(b.N)/duration.Seconds(), "us-cpu/s")
}

func cpu() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
