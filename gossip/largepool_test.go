package gossip

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip/broadcast"
	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/gossipmsg"
)

// serveStandIns answers joins on a host with a list of n client agents. It returns the join address.
func serveStandIns(t testing.TB, host *fakenet.Host, n int, addressOf func(int) netip.AddrPort) []string {
	members := make([]any, n)
	for i := range members {
		tags := Tags{Datacenter: "dc1", ID: fmt.Sprintf("9a2b6e8e-3d5c-4b52-9d0b-%012d", i), Build: "1.21.4:deadbeef", Lictor: true, Release: "0.4.0"}
		members[i] = map[string]any{"Name": fmt.Sprintf("stand-in-%05d", i), "Addr": addressOf(i).Addr().AsSlice(), "Port": addressOf(i).Port(),
			"Meta": meta(tags), "Incarnation": 1, "Vsn": []byte{1, 5, 2, 2, 5, 4}}
	}
	state := gossipmsg.PushPull(n, 0, members...)
	listener, err := host.Listen(netip.AddrPortFrom(host.Addr(), 8301))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write(state) // the join reports failures
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	return []string{listener.Addr().String()}
}

// A join queues a broadcast for each member, which fills the gossip packets for minutes. It also sends more events than serf's
// snapshot writer forwards.
func TestJoinIntoLargePool(t *testing.T) {
	const standIns = 1500
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		start := func(i int, dir string) *Pool {
			return s.start(i, func(c *Config) { c.Encryption, c.DataDir = Encryption{Key: keyA, AcceptPlaintext: true}, dir })
		}
		p, peer, ctx := start(1, dir), start(2, ""), context.Background()
		s.join(p, 2)
		atPeer := func(int) netip.AddrPort { return simAddr(2) } // so that the peer receives all gossip
		if _, err := p.Join(ctx, serveStandIns(s.t, s.net.Host(simHost(3)), standIns, atPeer)); err != nil {
			s.t.Fatal(err)
		}
		if n := p.NumLiveClients(); n != standIns+2 {
			s.t.Errorf("the table has %d members when Join returns", n)
		}
		synctest.Wait()
		if allocs := testing.AllocsPerRun(10, func() { p.Servers(); p.Member("node2"); p.Missing() }); allocs > 500 {
			s.t.Errorf("lookups allocate %.0f times", allocs)
		}

		if err := p.UserEvent("deploy", []byte(strings.Repeat("x", 500))); err != nil {
			s.t.Fatal(err)
		}
		if err := p.RequestSync("node2", strings.Repeat("x", 300)); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(time.Second)
		select {
		case <-peer.UserEvents():
		default:
			s.t.Error("the user event has not arrived")
		}
		select {
		case <-peer.SyncRequests():
		default:
			s.t.Error("the sync request has not arrived")
		}
		go p.InstallKey(ctx, keyB, KeyOptions{}) // waits for the stand-ins until its timeout
		s.until(time.Second, "the key is installed", func() bool { return len(peer.keys.ring.GetKeys()) == 2 })

		queues, _ := broadcast.QueuesOf(p.instance.Load().serf)
		if n := queues.Members.NumQueued(); n < standIns {
			s.t.Errorf("the backlog has only %d broadcasts", n)
		}
		if live, _ := p.Live(); live != standIns+2 {
			s.t.Errorf("admission knows %d members", live)
		}
	})
}

func TestRetransmissionsFollowPoolSize(t *testing.T) {
	for _, c := range []struct{ configured, members, want int }{{0, 3, 12}, {0, 99, 24}, {0, 100, 24}, {0, 1000, 16}, {12, 100, 36}} {
		simulate(t, func(s *sim) {
			p := s.start(1, func(cfg *Config) { cfg.Tuning.RetransmitMult = c.configured })
			pool := serveStandIns(s.t, s.net.Host(simHost(2)), c.members-1, func(i int) netip.AddrPort { return simAddr(10 + i) })
			if _, err := p.Join(context.Background(), pool); err != nil {
				s.t.Fatal(err)
			}
			time.Sleep(500 * time.Millisecond)
			if err := p.Stop(); err != nil { // so that only the test reads the queues
				s.t.Fatal(err)
			}
			time.Sleep(time.Minute)
			queues, _ := broadcast.QueuesOf(p.instance.Load().serf)
			for i, q := range queues.All() {
				q.Reset()
				q.QueueBroadcast(&namedBroadcast{"a", "text"})
				sent := 0
				for len(q.GetBroadcasts(0, 100)) > 0 {
					sent++
				}
				if sent != c.want {
					s.t.Errorf("%+v: queue %d sends a broadcast %d times", c, i, sent)
				}
			}
		})
	}
}

// BenchmarkJoin measures a client agent's join until it has processed every member.
func BenchmarkJoin(b *testing.B) {
	for _, n := range []int{500, 5000} {
		b.Run(fmt.Sprintf("members=%d", n), func(b *testing.B) {
			network := fakenet.New(1)
			pool := serveStandIns(b, network.Host(simHost(2)), n, func(i int) netip.AddrPort { return simAddr(10 + i) })
			b.ReportAllocs()
			before := cpu()
			for b.Loop() {
				cfg := simConfig(1)
				cfg.Network, cfg.BindAddr, cfg.BindPort, cfg.DataDir = network.Host(simHost(1)), simHost(1), 8301, b.TempDir()
				cfg.Tuning.ProbeInterval = time.Hour // a probe in flight would outlive the benchmark
				p, err := New(cfg)
				if err == nil {
					err = p.Start()
				}
				if err == nil {
					_, err = p.Join(context.Background(), pool)
				}
				if err != nil {
					b.Fatal(err)
				}
				for e := range p.Events() {
					if e.Member.Name == fmt.Sprintf("stand-in-%05d", n-1) {
						break
					}
				}
				if err := p.Stop(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric((cpu()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
