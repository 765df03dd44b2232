//go:build bench && linux

package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/agent/router"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/proccluster"
)

// reconnectTarget is the time in which all streams must be back.
const reconnectTarget = 30 * time.Second

// BenchmarkReconnect kills one follower of three servers, while agents stream from all three over mutual TLS and writes go to the
// other two. It fails if a write fails, an election takes place or the streams take longer than reconnectTarget to come back.
func BenchmarkReconnect(b *testing.B) {
	agents, rate, seconds := setting(b, "FLEET_AGENTS", 5000, agentsPerPrefix), setting(b, "FLEET_RATE", 20, 1), setting(b, "FLEET_SECONDS", 30, 1)
	serverConfig, clientConfig := createCertificates(b)
	servers, w := startCluster(b, 3, serverConfig), newWorkload(b, agents)
	survivors, victim := servers[:2], servers[2]
	tokens, subscribers := w.load(b, servers[0]), w.subscribers()
	term, streams := raftTerm(b, servers[0]), new(streamCounts)
	parallel(b, agents, func(n int) error {
		a := &failoverAgent{pool: newPool(b, dialTLS(clientConfig, n)), token: tokens[n], counts: streams,
			preferred: servers[n%len(servers)], fallback: survivors[n/len(servers)%len(survivors)]}
		return a.start(b.Context(), subscribers[n*subscriptions:][:subscriptions])
	})
	reportIdle(b, servers[0])

	defer servers[0].startProfile(b)()
	reportUsage, start := measureUsage(b, survivors), time.Now()
	check(b, victim.Signal(syscall.SIGKILL)) // Kill would delay the writes until the process is gone
	defer victim.Wait(proccluster.Timeout)
	reportLatency(b, "write-", w.run(b, survivors, rate, seconds))
	proccluster.Eventually(b, "all streams are back", func() error {
		if open := streams.open.Load(); open != int64(len(subscribers)) {
			return fmt.Errorf("%d of %d streams are open", open, len(subscribers))
		}
		return nil
	})
	reportUsage(time.Since(start).Seconds())
	awaitDeliveries(b, subscribers)
	verify(b, servers[0], newPool(b, dialTLS(clientConfig, agents)), subscribers)

	took := time.Unix(0, streams.lastOpened.Load()).Sub(start)
	b.ReportMetric(took.Seconds(), "reconnect-s")
	b.ReportMetric(float64(streams.lost.Load()), "streams-lost")
	b.ReportMetric(float64(streams.failed.Load()), "failed-attempts")
	b.ReportMetric(0, "ns/op")
	if took > reconnectTarget {
		b.Errorf("the last stream was back after %s, want at most %s", took, reconnectTarget)
	}
	if now := raftTerm(b, servers[0]); now != term {
		b.Errorf("the Raft term rose from %s to %s", term, now)
	}
}

// reportIdle reports the CPU use of a server whose streams deliver nothing.
func reportIdle(b *testing.B, s *server) {
	const period = 5 * time.Second
	collectGarbage(b, s)
	before := cpuSeconds(b, s.PID())
	time.Sleep(period)
	b.ReportMetric((cpuSeconds(b, s.PID())-before)/period.Seconds(), "idle-cores")
}

func raftTerm(b *testing.B, s *server) string {
	var self struct {
		Stats struct{ Raft struct{ Term string } }
	}
	check(b, s.Call("GET", "/v1/agent/self", nil, &self))
	if self.Stats.Raft.Term == "" {
		b.Fatalf("%s reports no Raft term", s.Name)
	}
	return self.Stats.Raft.Term
}

// streamCounts holds the statistics of all agents' streams.
type streamCounts struct {
	open, lost, failed atomic.Int64
	lastOpened         atomic.Int64 // in Unix nanoseconds
}

// A failoverAgent is a simulated agent that reopens a lost stream on another server, with the delays of a real client agent.
type failoverAgent struct {
	pool                *rpc.Pool
	token               string
	preferred, fallback *server
	counts              *streamCounts
}

// start opens the agent's streams, and keeps them open until ctx ends.
func (a *failoverAgent) start(ctx context.Context, subscribers []*subscriber) error {
	for _, s := range subscribers {
		stream, err := s.open(a.pool, a.preferred, a.token)
		if err != nil {
			return err
		}
		go a.keepOpen(ctx, s, stream)
	}
	go a.watchLeader(ctx)
	return nil
}

func (a *failoverAgent) keepOpen(ctx context.Context, s *subscriber, stream *rpc.Stream) {
	for {
		a.counts.lastOpened.Store(time.Now().UnixNano())
		a.counts.open.Add(1)
		s.drain(stream)
		a.counts.open.Add(-1)
		a.counts.lost.Add(1)
		backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: 3 * time.Second}
		for stream = nil; stream == nil; {
			if retry.Sleep(ctx, rand.N(backoff.Next())) != nil {
				return
			}
			var err error
			if stream, err = s.open(a.pool, a.fallback, a.token); err != nil {
				a.counts.failed.Add(1)
			}
		}
	}
}

// watchLeader holds the subscription to leader changes that every client agent has.
func (a *failoverAgent) watchLeader(ctx context.Context) {
	for to := a.preferred; ctx.Err() == nil; to = a.fallback {
		if stream, err := a.pool.Stream(ctx, to.target, rpc.Header{}, router.LeaderMethod, nil); err == nil {
			for err == nil {
				_, err = stream.Next(ctx)
			}
			stream.Close()
		}
		_ = retry.Sleep(ctx, router.MaxBackoff) // the loop checks ctx
	}
}

// dialTLS connects from the nth agent's own loopback address, because a server limits the pending handshakes per address.
func dialTLS(config *tls.Config, n int) dialFunc {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(nodeAddress(n))}}
	return func(ctx context.Context, t rpc.Target) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, "tcp", t.Address)
		if err != nil {
			return nil, err
		}
		secure, err := rpc.Encrypt(ctx, conn, config, false)
		if err != nil {
			conn.Close()
		}
		return secure, err
	}
}

// createCertificates returns the HCL of servers that require mutual TLS for RPC and offer TLS for gRPC, and the configuration of their clients.
func createCertificates(b *testing.B) (string, *tls.Config) {
	dir := b.TempDir()
	for _, args := range [][]string{{"tls", "ca", "create"}, {"tls", "cert", "create", "-server"}, {"tls", "cert", "create", "-client"}} {
		_, err := proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: dir}.Run()
		check(b, err)
	}
	file := func(name string) string { return filepath.Join(dir, name+".pem") }
	certificate, err := tls.LoadX509KeyPair(file("dc1-client-consul-0"), file("dc1-client-consul-0-key"))
	check(b, err)
	ca, err := os.ReadFile(file("consul-agent-ca"))
	check(b, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	hcl := fmt.Sprintf(`tls { internal_rpc { ca_file = %q cert_file = %q key_file = %q
		verify_incoming = true verify_outgoing = true verify_server_hostname = true }
		grpc { cert_file = %[2]q key_file = %[3]q } }`,
		file("consul-agent-ca"), file("dc1-server-consul-0"), file("dc1-server-consul-0-key"))
	return hcl, &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: roots, ServerName: "server.dc1.consul"}
}
