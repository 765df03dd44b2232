package local

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func TestProbesRunOnlyBetweenStartAndStopProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		closed := make(chan struct{})
		probe := &catalog.CheckDefinition{Name: "tcp", TCP: "127.0.0.1:1", Interval: 1e9, Status: catalog.Passing}
		b := open(t, func(c *Config) {
			c.Runner, c.Definitions.Checks = nil, []*catalog.CheckDefinition{probe, {Name: "ttl", TTL: 3600e9}}
			c.Health.Dial = func(context.Context, string, string) (net.Conn, error) {
				runs.Add(1)
				<-closed
				return nil, net.ErrClosed
			}
		})
		defer b.Stop()
		time.Sleep(time.Minute)
		if runs.Load() != 0 {
			t.Error("a probe ran before Start")
		}
		b.Start()
		time.Sleep(2 * time.Second)
		b.StopProbes()
		close(closed)
		b.register(&catalog.ServiceDefinition{Name: "late", Check: slowCheck()})
		b.must(b.UpdateCheck(t.Context(), "ttl", catalog.Passing, ""))
		time.Sleep(2 * time.Minute)
		b.wantInCatalog(catalog.Passing, "tcp", "ttl")
		if n := runs.Load(); n != 1 {
			t.Errorf("%d probes ran, want only the interrupted one", n)
		}
	})
}

func TestLeaveDiscardsOnlyHealthyProbeResults(t *testing.T) {
	for name, stop := range map[string]func(*machine){"stop": (*machine).Stop, "kill": (*machine).kill} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, func(t *testing.T, m *machine) {
				m.configure = func(c *Config) {
					c.Definitions.Checks = []*catalog.CheckDefinition{
						slowCheck(), {Name: "ttl", TTL: 3600e9},
						{Name: "configured", TCP: "127.0.0.1:1", Interval: 60e9, Status: catalog.Passing},
						{Name: "failed", HTTP: "http://127.0.0.1:1", Interval: 60e9, Status: catalog.Passing},
					}
				}
				m.start()
				m.must(m.UpdateCheck(t.Context(), "ttl", catalog.Passing, ""))
				time.Sleep(3 * time.Minute)
				m.expect("tcp", catalog.Passing)
				m.Leave()
				stop(m)
				m.start()
				m.expect("ttl", catalog.Passing)
				m.expect("configured", catalog.Passing)
				m.expect("failed", catalog.Critical)
				time.Sleep(2 * time.Minute) // two of three successes
				m.expect("tcp", catalog.Critical)
				time.Sleep(time.Minute)
				m.expect("tcp", catalog.Passing)
			})
		})
	}
}
