//go:build !race

// These tests run 40,000 goroutines, for each of which the race detector would need much memory.

package rpc

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/retry"
)

// A fleet is a server with clients that speak frames. Each has one call in flight, like an idle agent's subscription.
type fleet struct {
	Handler // only Call is used
	testing.TB
	server  *Server
	connect func() (client, server net.Conn)
	clients sync.WaitGroup
}

func newFleet(tb testing.TB, tick retry.Tick, connect func() (net.Conn, net.Conn)) *fleet {
	f := &fleet{TB: tb, connect: connect}
	f.server = NewServer(ServerConfig{Handler: f, Tick: tick})
	return f
}

func (f *fleet) Call(ctx context.Context, r *Request) ([]byte, error) {
	if r.Method == "Wait" {
		<-ctx.Done()
	}
	return nil, nil
}

func (f *fleet) stop() {
	f.server.Stop()
	f.clients.Wait()
}

func (f *fleet) dial() (net.Conn, *frameReader) {
	client, server := f.connect()
	f.server.serveConn(server, func(conn net.Conn) servedConn { return newServerConn(f.server, conn) })
	frames := newFrameReader(client)
	client.Write(hello(""))
	if _, err := frames.next(); err != nil {
		f.Fatal(err)
	}
	return client, frames
}

func sendRequest(conn net.Conn, id uint64, method string) {
	header := slices.Concat(make([]byte, fixedHeaderSize), []byte{byte(len(method))}, []byte(method), make([]byte, 1+2)) // no datacenter or token
	conn.Write(appendFrame(nil, kindCall, false, id, header))
}

// add connects a client, which calls onPing for each ping and onClose when the connection ends.
func (f *fleet) add(onPing func(net.Conn), onClose func()) net.Conn {
	conn, frames := f.dial()
	sendRequest(conn, 1, "Wait")
	f.clients.Go(func() {
		defer onClose()
		defer conn.Close()
		for {
			if next, err := frames.next(); err != nil {
				return
			} else if next.kind == kindPing {
				onPing(conn)
			}
		}
	})
	return conn
}

func sendPong(conn net.Conn) { conn.Write(appendFrame(nil, kindPong, false, 0, nil)) }

func TestKeepalivesTickInSmallGroups(t *testing.T) {
	for _, size := range []int{40, 10000} {
		synctest.Test(t, func(t *testing.T) {
			f, start := newFleet(t, retry.NewTick(), net.Pipe), time.Now()
			defer f.stop()
			var mu sync.Mutex
			phases := map[net.Conn]time.Duration{} // of each open connection's last ping
			add := func() net.Conn {
				time.Sleep(time.Millisecond / 7)
				return f.add(func(conn net.Conn) {
					mu.Lock()
					phases[conn] = time.Since(start) % defaultKeepalive
					mu.Unlock()
					sendPong(conn)
				}, func() {})
			}
			for i := range size {
				if i%4 == 0 { // A closed connection makes room in its group.
					add().Close()
					synctest.Wait()
				}
				add()
			}
			time.Sleep(2 * defaultKeepalive)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			groups := map[time.Duration]int{}
			for _, phase := range phases {
				groups[phase]++
			}
			if want := (size + tickGroupSize - 1) / tickGroupSize; len(phases) != size || len(groups) != want || groups[0] != tickGroupSize {
				t.Fatalf("%d connections tick in %d groups, and %d with the agent; want %d, %d and %d", len(phases), len(groups), groups[0], size, want, tickGroupSize)
			}
			last := -defaultKeepalive
			for _, phase := range slices.Sorted(maps.Keys(groups)) {
				if groups[phase] > tickGroupSize || phase-last < defaultKeepalive/time.Duration(2*len(groups)) {
					t.Fatalf("of %d connections, %d tick together, %s after the previous group", size, groups[phase], phase-last)
				}
				last = phase
			}
		})
	}
}

// The limits are the same with and without shared ticks, also for a connection that has just joined its group.
func TestSharedTicksKeepTheKeepaliveLimits(t *testing.T) {
	for shared, size := range map[bool]int{false: 100, true: 10000} {
		synctest.Test(t, func(t *testing.T) {
			var tick retry.Tick
			if shared {
				tick = retry.NewTick()
			}
			f := newFleet(t, tick, net.Pipe)
			defer f.stop()
			for i := range size {
				time.Sleep(2 * defaultKeepalive / time.Duration(size+1))
				lastByte, pings := time.Now(), 0
				f.add(func(conn net.Conn) { // The client dies at once, or after answering a ping at the last moment.
					if pings++; i%2 == 1 && pings == maxPings {
						time.Sleep(defaultKeepalive - time.Millisecond)
						sendPong(conn)
						lastByte = time.Now()
					}
				}, func() {
					if silent := time.Since(lastByte); silent < 6*time.Second || silent > 8*time.Second || pings != maxPings*(1+i%2) {
						t.Errorf("shared %t: client %d was closed after %d pings and %s of silence", shared, i, pings, silent)
					}
				})
			}
			time.Sleep(time.Minute)
		})
	}
}

// BenchmarkCallBesideIdleFleet reports the latency of calls at random times, while a server keeps 10,000 loopback connections alive.
// The CPU time includes the clients. It needs 20,100 file descriptors, and uses fewer connections if the limit is lower.
func BenchmarkCallBesideIdleFleet(b *testing.B) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		b.Fatal(err)
	}
	size := int(min(10000, files.Cur/2-50))
	b.Run("unshared", func(b *testing.B) { benchmarkFleet(b, retry.Tick{}, size) })
	b.Run("shared", func(b *testing.B) { benchmarkFleet(b, retry.NewTick(), size) })
}

func benchmarkFleet(b *testing.B, tick retry.Tick, size int) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	f := newFleet(b, tick, func() (client, server net.Conn) {
		if client, err = net.Dial("tcp", l.Addr().String()); err == nil {
			server, err = l.Accept()
		}
		if err != nil {
			b.Fatal(err)
		}
		return client, server
	})
	defer f.stop()
	start := time.Now()
	for i := range size { // Even spacing is the best case for unshared ticks.
		time.Sleep(time.Until(start.Add(2 * defaultKeepalive * time.Duration(i) / time.Duration(size))))
		f.add(sendPong, func() {})
	}
	time.Sleep(2 * defaultKeepalive)
	conn, frames := f.dial()
	defer conn.Close()
	var latencies []time.Duration
	var before, after syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	for b.Loop() {
		pause := rand.N(4 * time.Millisecond)
		due := time.Now().Add(pause) // A busy server also delays the caller, so the latency counts from here.
		time.Sleep(pause)
		sendRequest(conn, uint64(len(latencies)+1), "Echo")
		if _, err := frames.next(); err != nil {
			b.Fatal(err)
		}
		latencies = append(latencies, time.Since(due))
	}
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
	slices.Sort(latencies)
	for unit, permille := range map[string]int{"p50-µs": 500, "p90-µs": 900, "p99-µs": 990, "p99.9-µs": 999} {
		b.ReportMetric(float64(latencies[len(latencies)*permille/1000].Microseconds()), unit)
	}
	b.ReportMetric(float64(after.Utime.Nano()+after.Stime.Nano()-before.Utime.Nano()-before.Stime.Nano())/1e6/b.Elapsed().Seconds(), "cpu-ms/s")
	b.ReportMetric(float64(size), "conns")
	b.ReportMetric(0, "ns/op")
}
