package socket

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/fakenet"
)

func TestDialUsesLookupThatOutlivedEarlierDial(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	const host = "a.example.test."
	var gate atomic.Pointer[chan bool] // lookups end when it is closed
	var failing atomic.Bool
	hold := func() { gate.Store(new(make(chan bool))) }
	fakenet.ResolveToLoopback(t, func() bool { <-*gate.Load(); return !failing.Load() })
	var d Dialer
	finish := func() {
		close(*gate.Load())
		<-d.hosts.latest[host].done
		hold()
	}
	dial := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		conn, err := d.DialFrom(ctx, netip.MustParseAddr("127.0.0.1"), net.JoinHostPort(host, port))
		if err == nil {
			conn.Close()
		}
		return err
	}

	hold()
	if err := dial(time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("dial during the first lookup: %v", err)
	}
	finish()
	d.hosts.latest[host].started = time.Now().Add(-5 * time.Second) // as with a dead name server
	if err := dial(time.Minute); err != nil {
		t.Fatalf("dial during the second lookup: %v", err)
	}
	finish()
	d.hosts.latest[host].ended = time.Now().Add(-maxResultAge)
	if err := dial(slowLookup + 100*time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("dial with an expired result: %v", err)
	}
	failing.Store(true)
	close(*gate.Load())
	if _, ok := errors.AsType[*net.DNSError](dial(time.Minute)); !ok {
		t.Error("a failed lookup is not reported")
	}
}

func TestEarlierResultReplacesOnlyLookupThatIsTooSlow(t *testing.T) {
	const ms, second = time.Millisecond, time.Second
	old, moved := []netip.Addr{netip.MustParseAddr("10.0.0.1")}, []netip.Addr{netip.MustParseAddr("10.0.0.2")}
	for name, c := range map[string]struct {
		earlierTook, takes, timeout, after time.Duration
		want                               []netip.Addr
	}{
		"distant name server":     {400 * ms, 400 * ms, 2 * second, 400 * ms, moved},
		"one slow lookup":         {ms, 1500 * ms, 5 * second, 1500 * ms, moved},
		"name server dies":        {ms, 5 * second, 2 * second, second, old},
		"the same, long timeout":  {ms, 5 * second, time.Minute, 2 * second, old},
		"name server stays dead":  {5 * second, 5 * second, 5 * second, slowLookup, old},
		"name server has revived": {5 * second, ms, 5 * second, ms, moved},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			l := &hostLookup{started: start, earlier: old, earlierAt: start, earlierTook: c.earlierTook, addrs: moved, done: make(chan struct{})}
			defer time.AfterFunc(c.takes, func() { close(l.done) }).Stop()
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			cache := hostCache{latest: map[string]*hostLookup{"db": l}}
			if got, err := cache.lookup(ctx, "db"); !slices.Equal(got, c.want) || time.Since(start) != c.after {
				t.Errorf("%s: got %v, %v after %s", name, got, err, time.Since(start))
			}
		})
	}
}

func TestDialFirst(t *testing.T) {
	errRefused := errors.New("refused")
	for name, c := range map[string]struct {
		targets []string // by their last byte: 1 accepts, 2 refuses, the others are silent
		after   time.Duration
		err     error
	}{
		"first accepts":   {[]string{"10.0.0.1", "10.0.0.3"}, 0, nil},
		"first refuses":   {[]string{"10.0.0.2", "10.0.0.1"}, 0, nil},
		"first is silent": {[]string{"10.0.0.3", "10.0.0.1"}, fallbackDelay, nil},
		"IPv6 is silent":  {[]string{"fd00::3", "fd00::4", "fd00::5", "10.0.0.1"}, fallbackDelay, nil},
		"all refuse":      {[]string{"10.0.0.2", "10.0.1.2"}, 0, errRefused},
		"all are silent":  {[]string{"10.0.0.3", "10.0.0.4"}, time.Second, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			var targets []netip.Addr
			for _, text := range c.targets {
				targets = append(targets, netip.MustParseAddr(text))
			}
			original, start := slices.Clone(targets), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := dialFirst(ctx, targets, func(ctx context.Context, target netip.Addr) (net.Conn, error) {
				switch target.As16()[15] {
				case 1:
					conn, _ := net.Pipe()
					return conn, nil
				case 2:
					return nil, errRefused
				}
				<-ctx.Done()
				return nil, ctx.Err()
			})
			if !errors.Is(err, c.err) || time.Since(start) != c.after || !slices.Equal(targets, original) {
				t.Errorf("%s: got %v after %v, and the targets are %v", name, err, time.Since(start), targets)
			}
		})
	}
}

func TestDialFirstClosesLateConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		late, peer := net.Pipe()
		targets := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}
		conn, err := dialFirst(t.Context(), targets, func(ctx context.Context, target netip.Addr) (net.Conn, error) {
			if target == targets[0] {
				<-ctx.Done()
				return late, nil
			}
			conn, _ := net.Pipe()
			return conn, nil
		})
		if err != nil || conn == late {
			t.Fatalf("got %v, %v", conn, err)
		}
		if _, err := peer.Read(make([]byte, 1)); err == nil {
			t.Error("the late connection is open")
		}
	})
}
