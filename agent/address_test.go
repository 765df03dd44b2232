package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/foundation/problem"
)

func TestAwaitAddress(t *testing.T) {
	for _, row := range []struct {
		hcl   string
		delay time.Duration // until the host has an address
		want  string
	}{
		{"", 10 * time.Second, "10.0.0.2 <nil>"},
		{"", time.Hour, "deadline exceeded"},
		{`retry_max = 2 retry_interval = "1s"`, time.Hour, "retry_max exceeded"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, log := time.Now(), &logBuffer{}
			o := config.Options{Fragments: []string{`data_dir = "/x" retry_join = ["10.0.0.1"] ` + row.hcl},
				Route: func(string, bool) netip.Addr { return netip.Addr{} },
				Interfaces: func() ([]config.HostAddr, error) {
					return []config.HostAddr{{Addr: netip.MustParseAddr("10.0.0.2"), Down: time.Since(began) < row.delay}}, nil
				}}
			a, err := New(Config{Output: log, Load: func() (*config.Loaded, error) { return config.Load(o) }})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			err = a.AwaitAddress(ctx)
			if got := fmt.Sprint(a.node().Address, " ", err); !strings.Contains(got, row.want) {
				t.Errorf("got %q, want %q", got, row.want)
			}
			if err := a.Stop(); err != nil || strings.Count(log.String(), "waiting for an address") != 1 {
				t.Errorf("stop: %v, log:\n%s", err, log)
			}
		})
	}
}

func TestAddressMonitor(t *testing.T) {
	ip := netip.MustParseAddr
	for _, row := range []struct{ name, advertise, bind, want string }{
		{"changed", "10.0.0.1", "0.0.0.0", "10.0.0.1 is no longer assigned"},
		{"NAT", "203.0.113.1", "0.0.0.0", "<nil>"},
		{"NAT with a bind address", "203.0.113.1", "10.0.0.1", "10.0.0.1 is no longer assigned"},
		{"loopback with a remote member", "127.0.0.1", "0.0.0.0", "loopback address 127.0.0.1"},
	} {
		log := &logBuffer{}
		m := newAddressMonitor(slog.New(slog.NewTextHandler(log, nil)), &config.Endpoints{Advertise: ip(row.advertise), Bind: ip(row.bind)}, false,
			func() []gossip.Member { return []gossip.Member{{Addr: ip("10.0.0.1"), Status: gossip.StatusAlive}} })
		m.tracker = problem.NewTracker(m.log, problem.Kinds())
		t.Cleanup(m.tracker.Stop)
		for _, step := range [][2]string{{"10.0.0.1", "<nil>"}, {"10.0.0.2", row.want}, {"10.0.0.1", "<nil>"}} {
			m.observe([]netip.Addr{ip("127.0.0.1"), ip(step[0])})
			if got := fmt.Sprint(m.err()); !strings.Contains(got, step[1]) {
				t.Errorf("%s, host at %s: got %q, want %q", row.name, step[0], got, step[1])
			}
			if got := cmp.Or(m.tracker.LastError(problem.AddressUnusable), "<nil>"); got != fmt.Sprint(m.err()) {
				t.Errorf("%s, host at %s: the problem is %q, want %v", row.name, step[0], got, m.err())
			}
			if m.err() == nil {
				continue
			}
			if err := (process{&Agent{address: m}}).Ready(t.Context(), false, false); err == nil || !strings.Contains(log.String(), err.Error()) {
				t.Errorf("%s: readiness: %v, log:\n%s", row.name, err, log)
			}
		}
	}
}
