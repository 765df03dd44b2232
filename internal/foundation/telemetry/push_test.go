package telemetry_test

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/foundation/telemetry"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// receive reads until all wanted lines have arrived.
func receive(t *testing.T, next func() (string, error), want ...string) {
	t.Helper()
	want = slices.Clone(want)
	var got []string
	for len(want) > 0 {
		line, err := next()
		if err != nil {
			t.Fatalf("%v; still wanted %q, got %d lines", err, want, len(got))
		}
		got = append(got, line)
		want = slices.DeleteFunc(want, func(w string) bool { return w == line })
	}
}

// lines returns a function that reads the next line from conn's datagrams.
func lines(conn net.PacketConn) func() (string, error) {
	var pending []string
	return func() (string, error) {
		for len(pending) == 0 {
			buf := make([]byte, 65536)
			n, _, err := conn.ReadFrom(buf)
			if err != nil {
				return "", err
			}
			if n > 1400 {
				return "", errors.New("datagram too large")
			}
			pending = strings.Split(string(buf[:n]), "\n")
		}
		first := pending[0]
		pending = pending[1:]
		return first, nil
	}
}

func listenPacket(t *testing.T, network, address string) net.PacketConn {
	t.Helper()
	conn, err := net.ListenPacket(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return conn
}

func start(t *testing.T, change func(*telemetry.Config)) *telemetry.Registry {
	t.Helper()
	r := newRegistry(t, change)
	fill(r)
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Stop)
	return r
}

func fill(r *telemetry.Registry) {
	get := telemetry.Label{Name: "method", Value: "GET"}
	r.Counter("rpc.query", get).Add(3)
	r.Gauge("raft.peers").Set(5)
	r.Sample("api.http", get).Observe(1.5)
	for range 6 {
		r.Sample("fsm.kvs").Observe(4)
	}
	for i := range 100 {
		r.Counter("filler." + strings.Repeat("x", i)).Inc()
	}
}

func TestStatsd(t *testing.T) {
	conn := listenPacket(t, "udp", "127.0.0.1:0")
	start(t, func(c *telemetry.Config) { c.StatsdAddress = conn.LocalAddr().String() })
	receive(t, lines(conn), "consul.rpc.query.GET:3.000000|c", "consul.host1.raft.peers:5.000000|g",
		"consul.api.http.GET:1.500000|ms", "consul.fsm.kvs:4.000000|ms",
		"consul.filler."+strings.Repeat("x", 99)+":1.000000|c")
}

// statsd stores each line's value once, and applies the rate only to the count. Other collectors also truncate 1/rate.
func TestStatsdTimerStatistics(t *testing.T) {
	for _, count := range []int{20, 200, 201, 399, 2000, 100_003} {
		conn := listenPacket(t, "udp", "127.0.0.1:0")
		r := newRegistry(t, func(c *telemetry.Config) { c.StatsdAddress = conn.LocalAddr().String() })
		timer, observed := r.Sample("timer"), 0.0
		for i := range count {
			value := 1.0
			if i%20 == 0 {
				value = 1 + 900/float64(i+1) // a long tail, below a second
			}
			timer.Observe(value)
			observed += value
		}
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
		r.Stop()
		var values []float64
		counted, sum := 0, 0.0
		for next := lines(conn); counted < count; {
			line, err := next()
			if err != nil {
				t.Fatalf("counted %d of %d values: %v", counted, count, err)
			}
			if rest, ok := strings.CutPrefix(line, "consul.timer:"); ok {
				number, suffix, _ := strings.Cut(rest, "|ms")
				value, valueErr := strconv.ParseFloat(number, 64)
				rate, rateErr := strconv.ParseFloat(cmp.Or(strings.TrimPrefix(suffix, "|@"), "1"), 64)
				if err := errors.Join(valueErr, rateErr); err != nil {
					t.Fatal(err)
				}
				values, counted, sum = append(values, value), counted+int(1/rate), sum+value
			}
		}
		if counted != count || len(values) > 200 || (count <= 200 && len(values) != count) {
			t.Errorf("%d values: %d lines stand for %d", count, len(values), counted)
		}
		slices.Sort(values)
		mean, want, p90 := sum/float64(len(values)), observed/float64(count), values[len(values)*9/10]
		if math.Abs(mean/want-1) > 0.01 || math.Abs(p90-1) > 0.05 {
			t.Errorf("%d values: mean %f, want %f; 90th percentile %f, want 1", count, mean, want, p90)
		}
	}
}

// The collector reads nothing until the push has ended, so its socket must hold all of it.
func TestStatsdBusyTimersFitTheSocket(t *testing.T) {
	const timers, values = 30, 200
	conn := listenPacket(t, "udp", "127.0.0.1:0")
	r := newRegistry(t, func(c *telemetry.Config) { c.StatsdAddress = conn.LocalAddr().String() })
	for i := range timers * values {
		r.Sample("busy.timer" + strconv.Itoa(i%timers)).Observe(1)
	}
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	r.Stop()
	next := lines(conn)
	for counted, received := 0, 0; counted < timers*values; {
		line, err := next()
		if err != nil || received > 800 {
			t.Fatalf("%d lines stand for %d of %d values: %v", received, counted, timers*values, err)
		}
		if strings.HasPrefix(line, "consul.busy.") {
			_, suffix, _ := strings.Cut(line, "|@")
			rate, err := strconv.ParseFloat(cmp.Or(suffix, "1"), 64)
			if err != nil {
				t.Fatal(err)
			}
			counted, received = counted+int(1/rate), received+1
		}
	}
}

func TestDogstatsd(t *testing.T) {
	tier.Slow(t)
	want := []string{"consul.rpc.query:3.000000|c|#env:test,a:b,method:GET", "consul.raft.peers:5.000000|g|#env:test,a:b",
		"consul.fsm.kvs:4.000000|ms|@0.166666666|#env:test,a:b"}
	socket := filepath.Join(t.TempDir(), "dog.sock")
	for network, address := range map[string]string{"udp": "127.0.0.1:0", "unixgram": socket} {
		t.Run(network, func(t *testing.T) {
			conn := listenPacket(t, network, address)
			start(t, func(c *telemetry.Config) {
				c.DogstatsdAddr = conn.LocalAddr().String()
				if network == "unixgram" {
					c.DogstatsdAddr = "unix://" + socket
				}
				c.DogstatsdTags = []string{"env:test", "a:b"}
			})
			receive(t, lines(conn), want...)
		})
	}
}

func TestStatsite(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	r := start(t, func(c *telemetry.Config) { c.StatsiteAddress, c.DisableHostname = l.Addr().String(), true })
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	next := func() (string, error) {
		line, err := in.ReadString('\n')
		return strings.TrimSuffix(line, "\n"), err
	}
	receive(t, next, "consul.raft.peers:5.000000|g", "consul.rpc.query.GET:3.000000|c", "consul.fsm.kvs:4.000000|ms",
		"consul.fsm.kvs:4.000000|ms", "consul.fsm.kvs:4.000000|ms", "consul.fsm.kvs:4.000000|ms")
	r.Counter("last.words").Inc()
	go r.Stop()
	rest, err := io.ReadAll(in)
	if err != nil || !strings.Contains(string(rest), "consul.last.words:1.000000|c\n") {
		t.Errorf("final push: %q, %v", rest, err)
	}
	r.Stop()
}

func TestUnreachableCollector(t *testing.T) {
	closedPort := testport.Addr(t)
	r := newRegistry(t, func(c *telemetry.Config) { c.StatsiteAddress, c.RetryFailedConnection = closedPort, false })
	if err := r.Start(); !errors.Is(err, syscall.ECONNREFUSED) || !strings.HasPrefix(err.Error(), "connect to statsite: ") {
		t.Errorf("got %v", err)
	}
	r.Stop()
	start(t, func(c *telemetry.Config) { c.StatsiteAddress = closedPort }).Stop()
	missing := "unix://" + filepath.Join(t.TempDir(), "none")
	r = newRegistry(t, func(c *telemetry.Config) { c.DogstatsdAddr, c.RetryFailedConnection = missing, false })
	if err := r.Start(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}
