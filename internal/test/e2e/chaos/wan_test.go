//go:build e2e

package chaos

import (
	"io"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/wansim"
)

// newWAN connects the sites, numbered from 1, with links that have no delay or loss.
func newWAN(t *testing.T, sites ...[]*host) *wansim.WAN {
	t.Helper()
	all := make([][]wansim.Host, len(sites))
	for i, hosts := range sites {
		for _, h := range hosts {
			all[i] = append(all[i], wansim.Host{Address: h.address, Namespace: filepath.Join("/run/netns", h.namespace)})
		}
	}
	return wansim.New(t, all...)
}

// roundTrips times count one-byte TCP round trips between two hosts.
func roundTrips(t *testing.T, from, to *host, count int) (all []time.Duration) {
	t.Helper()
	var l net.Listener
	err := wansim.InNamespace(openNamespace(t, to.namespace), func() (err error) {
		l, err = net.Listen("tcp", to.address+":0")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer l.Close()
	running.Go(func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		_, _ = io.Copy(c, struct{ io.Reader }{c})
	})
	var conn net.Conn
	if err := wansim.InNamespace(openNamespace(t, from.namespace), func() (err error) {
		conn, err = net.DialTimeout("tcp", l.Addr().String(), 10*time.Second)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for range count {
		start := time.Now()
		if _, err := conn.Write([]byte{1}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		all = append(all, time.Since(start))
	}
	return all
}

// TestNetworkWAN checks that the simulated WAN applies delay, loss and link cuts.
func TestNetworkWAN(t *testing.T) {
	n := newNetwork(t)
	a, b, c := n.addHost(t, "a"), n.addHost(t, "b"), n.addHost(t, "c")
	w := newWAN(t, []*host{a}, []*host{b}, []*host{c})
	const delay = 20 * time.Millisecond
	w.SetLink(1, 2, wansim.Link{Delay: delay})
	if times := roundTrips(t, a, b, 20); slices.Min(times) < 2*delay {
		t.Errorf("round trips over a delay of %s each way: %v", delay, times)
	}
	if times := roundTrips(t, a, c, 20); slices.Min(times) >= delay {
		t.Errorf("round trips without a delay: %v", times)
	}
	w.SetLink(1, 2, wansim.Link{Loss: 0.1})
	times := roundTrips(t, a, b, 40)
	if slices.Max(times) < 100*time.Millisecond {
		t.Errorf("no retransmission at 10%% packet loss: %v", times)
	}
	w.SetCut(1, 2, true)
	if reaches(a, b) || !reaches(a, c) || !reaches(b, c) {
		t.Error("want only the link between a and b cut")
	}
	w.SetLink(1, 2, wansim.Link{})
	if !reaches(a, b) {
		t.Error("a cannot reach b after the link was restored")
	}
}
