//go:build proxybench && linux

package proxybench

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/cmd/lictor/client"
	"lictor/internal/test/testport"
)

const (
	lictor    = "../../../bin/lictor"
	rounds    = 3
	roundTime = 2 * time.Second
)

// A pair is an outbound and an inbound proxy process in front of the sink.
type pair struct {
	name, addr string
	pids       [2]int
}

func BenchmarkThroughput(b *testing.B) {
	sink, agent := startSink(b), startAgent(b)
	pairs := []pair{startBuiltin(b, agent, sink), startHAProxy(b, agent, sink, 16), startHAProxy(b, agent, sink, 128)}
	for _, conns := range []int{1, 16} {
		totals := make([]struct{ bytes, seconds, cpu float64 }, len(pairs))
		for range rounds { // interleaved, so that changing load affects all pairs
			for i, p := range pairs {
				cpu, began := p.cpuSeconds(b), time.Now()
				totals[i].bytes += float64(p.load(b, conns))
				totals[i].seconds += time.Since(began).Seconds()
				totals[i].cpu += p.cpuSeconds(b) - cpu
			}
		}
		for i, t := range totals {
			b.Run(fmt.Sprintf("conns=%d/%s", conns, pairs[i].name), func(b *testing.B) {
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(t.bytes/t.seconds/1e6, "MB/s")
				b.ReportMetric(t.cpu*1e9/t.bytes, "cpu-ns/B")
			})
		}
	}
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func await(b *testing.B, try func() error) {
	b.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			b.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func start(b *testing.B, program string, args ...string) (pid int) {
	cmd := exec.CommandContext(b.Context(), program, args...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(b, cmd.Start())
	b.Cleanup(func() { cmd.Wait() })
	return cmd.Process.Pid
}

func startAgent(b *testing.B) string {
	p := testport.ReserveN(b, 4)
	start(b, lictor, "agent", "-dev", "-hcl",
		fmt.Sprintf("ports { http = %d server = %d serf_lan = %d serf_wan = %d dns = -1 grpc = -1 grpc_tls = -1 }", p[0], p[1], p[2], p[3]))
	return fmt.Sprint("127.0.0.1:", p[0])
}

func startBuiltin(b *testing.B, agent, sink string) pair {
	addr := testport.Addr(b)
	return pair{"lictor", addr, [2]int{
		start(b, lictor, "connect", "proxy", "-http-addr", agent, "-service=db", "-register", "-listen", testport.Addr(b), "-service-addr", sink),
		start(b, lictor, "connect", "proxy", "-http-addr", agent, "-service=web", "-upstream=db:"+addr),
	}}.ready(b)
}

// startHAProxy uses the same certificates, TLS version and cipher as the built-in proxy.
func startHAProxy(b *testing.B, agent, sink string, bufferKiB int) pair {
	cl, err := client.New(client.Config{Address: agent})
	must(b, err)
	write := func(text string) string {
		path := filepath.Join(b.TempDir(), "file")
		must(b, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	mutualTLS := func(service string) string {
		var roots struct{ Roots []struct{ RootCert string } }
		var leaf struct{ CertPEM, PrivateKeyPEM string }
		must(b, cl.Get(b.Context(), "/v1/agent/connect/ca/roots", nil, &roots))
		must(b, cl.Get(b.Context(), "/v1/agent/connect/ca/leaf/"+service, nil, &leaf))
		return fmt.Sprintf(" ssl crt %s ca-file %s verify required ssl-min-ver TLSv1.3 ciphersuites TLS_AES_128_GCM_SHA256",
			write(leaf.CertPEM+leaf.PrivateKeyPEM), write(roots.Roots[0].RootCert))
	}
	haproxy := func(bind, server string) int {
		return start(b, "haproxy", "-db", "-f", write(fmt.Sprintf(`global
  maxconn 100
  tune.bufsize %d
listen proxy
  mode tcp
  timeout connect 10s
  timeout client 1m
  timeout server 1m
  bind %s
  server next %s
`, bufferKiB<<10, bind, server)))
	}
	addr, public := testport.Addr(b), testport.Addr(b)
	return pair{fmt.Sprintf("haproxy-%dKiB", bufferKiB), addr,
		[2]int{haproxy(public+mutualTLS("db"), sink), haproxy(addr, public+mutualTLS("web"))}}.ready(b)
}

// startSink serves connections that read up to a final nonzero byte and respond with the number of bytes received.
func startSink(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(b, err)
	b.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for buffer, total := make([]byte, 256<<10), 0; ; {
					n, err := conn.Read(buffer)
					if total += n; err != nil || buffer[n-1] != 0 {
						fmt.Fprint(conn, total)
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String()
}

func (p pair) ready(b *testing.B) pair {
	await(b, func() error {
		_, err := p.send(0)
		return err
	})
	return p
}

// send writes to one connection for d, and checks that the sink received every byte.
func (p pair) send(d time.Duration) (int, error) {
	conn, err := net.Dial("tcp", p.addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(d + 20*time.Second))
	block, sent := make([]byte, 256<<10), 0
	for began := time.Now(); block[len(block)-1] == 0; sent += len(block) {
		if time.Since(began) >= d {
			block[len(block)-1] = 1
		}
		if _, err := conn.Write(block); err != nil {
			return 0, err
		}
	}
	if received, err := io.ReadAll(conn); string(received) != strconv.Itoa(sent) {
		return 0, errors.Join(fmt.Errorf("%s: sent %d bytes, received %q", p.name, sent, received), err)
	}
	return sent, nil
}

func (p pair) load(b *testing.B, conns int) int64 {
	var total atomic.Int64
	var wg sync.WaitGroup
	for range conns {
		wg.Go(func() {
			n, err := p.send(roundTime)
			if total.Add(int64(n)); err != nil {
				b.Error(err)
			}
		})
	}
	wg.Wait()
	return total.Load()
}

// cpuSeconds sums the user and system time of both processes.
func (p pair) cpuSeconds(b *testing.B) (seconds float64) {
	for _, pid := range p.pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		must(b, err)
		for _, field := range strings.Fields(string(stat))[13:15] {
			ticks, err := strconv.ParseFloat(field, 64)
			must(b, err)
			seconds += ticks / 100
		}
	}
	return seconds
}
