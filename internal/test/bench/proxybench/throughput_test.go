//go:build bench && linux

package proxybench

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// BenchmarkThroughput measures bulk transfers over TCP.
func BenchmarkThroughput(b *testing.B) {
	sink, agent := startSink(b), startAgent(b)
	pairs := []pair{startBuiltin(b, agent, sink).ready(b)}
	for _, bufferKiB := range []int{16, 128} {
		config := haproxyConfig{name: fmt.Sprintf("haproxy-%dKiB", bufferKiB), mode: "tcp", bufferKiB: bufferKiB}
		pairs = append(pairs, startHAProxy(b, agent, sink, config).ready(b))
	}
	for _, conns := range []int{1, 16} {
		totals := make([]struct{ bytes, seconds, cpu float64 }, len(pairs))
		for range rounds { // interleaved, so that changing load affects all pairs
			for i, p := range pairs {
				cpu, began := p.cpuSeconds(), time.Now()
				totals[i].bytes += float64(p.load(b, conns))
				totals[i].seconds += time.Since(began).Seconds()
				totals[i].cpu += p.cpuSeconds() - cpu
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

func startBuiltin(b *testing.B, agent *proccluster.Agent, sink string) pair {
	addr := testport.Addr(b)
	return pair{name: "lictor", addr: addr, proxies: [2]*proccluster.Process{
		proccluster.StartProcess(b, "the proxy of db", agent.CLI("connect", "proxy", "-service=db", "-register", "-listen", testport.Addr(b), "-service-addr", sink)),
		proccluster.StartProcess(b, "the proxy of web", agent.CLI("connect", "proxy", "-service=web", "-upstream=db:"+addr)),
	}}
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
	proccluster.Eventually(b, p.name+" forwards data", func() error {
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
