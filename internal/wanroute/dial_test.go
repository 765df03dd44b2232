package wanroute

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type behavior int

const (
	works behavior = iota
	drops
	refuses
	closes // accepts TCP, with nothing behind it
	hangs  // accepts TCP, and never responds
	wrongName
	wrongCA
	slow
)

// network decides by address how a route behaves, and counts the connections.
type network struct {
	*Chooser
	t *testing.T

	mu      sync.Mutex
	hops    map[string]behavior
	dialed  int
	open    int
	removed string
}

type hopConn struct {
	net.Conn
	network *network
	address string
}

func (c *hopConn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.network.open--
	return nil
}

func run(t *testing.T, hops map[string]behavior, test func(n *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t, hops: hops}
		n.Chooser = New(Config{Context: t.Context(), Connect: n.connect, InUse: func(dc string) bool { return dc != n.removed }})
		test(n)
		n.settle()
		if n.open != 0 {
			t.Errorf("%d connections were left open", n.open)
		}
	})
}

func (n *network) settle() {
	time.Sleep(attemptTimeout)
	synctest.Wait()
}

func (n *network) set(address string, b behavior) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hops[address] = b
}

func (n *network) behavior(address string) behavior {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hops[address]
}

func (n *network) connect(ctx context.Context, r Route) (net.Conn, error) {
	n.mu.Lock()
	n.dialed++
	n.mu.Unlock()
	switch n.behavior(r.Address) {
	case drops:
		<-ctx.Done()
		return nil, ctx.Err()
	case refuses:
		return nil, errors.New("connection refused")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open++
	return &hopConn{network: n, address: r.Address}, nil
}

func (n *network) handshake(ctx context.Context, conn net.Conn, r Route) (net.Conn, error) {
	time.Sleep(time.Millisecond)
	switch n.behavior(r.Address) {
	case closes:
		return nil, io.EOF
	case hangs:
		<-ctx.Done()
		return nil, ctx.Err()
	case wrongName:
		return nil, fmt.Errorf("TLS: %w", x509.HostnameError{Certificate: new(x509.Certificate), Host: "server.dc1.consul"})
	case wrongCA:
		return nil, x509.UnknownAuthorityError{}
	case slow:
		time.Sleep(300 * time.Millisecond)
	}
	return conn, nil
}

// dial has the time limit of the RPC pools. It returns the address that was chosen.
func (n *network) dial(routes ...Route) (address string, took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), 3*time.Second)
	defer cancel()
	start := time.Now()
	conn, err := n.Dial(ctx, Request{Datacenter: "dc1", Node: "s1", Routes: routes, Open: n.handshake})
	if err != nil {
		return "", time.Since(start), err
	}
	defer conn.Close()
	return conn.(*hopConn).address, time.Since(start), nil
}

func (n *network) expect(want string, within time.Duration, routes ...Route) {
	n.t.Helper()
	if got, took, err := n.dial(routes...); got != want || took > within {
		n.t.Fatalf("got %q after %s (%v), want %q within %s", got, took, err, want, within)
	}
}

var allRoutes = []Route{{Kind: Direct, Address: "direct"}, {Kind: PrimaryGateway, Address: "primary"}, {Kind: RemoteGateway, Address: "remote"},
	{Kind: LocalGateway, Address: "critical", Critical: true}, {Kind: LocalGateway, Address: "local"}}

func TestOrderOfRoutes(t *testing.T) {
	for _, broken := range []behavior{refuses, closes, wrongName, drops, hangs} {
		run(t, map[string]behavior{}, func(n *network) {
			for _, address := range []string{"local", "critical", "remote", "primary", "direct"} {
				n.expect(address, 1100*time.Millisecond, allRoutes...)
				n.set(address, broken)
			}
			if _, _, err := n.dial(allRoutes...); err == nil {
				n.t.Error("a dial succeeded without a route that works")
			}
		})
	}
}

func TestLeftoverGatewaysThatDropPacketsDelayOnlyTheFirstDial(t *testing.T) {
	hops, routes := map[string]behavior{}, []Route{{Kind: Direct, Address: "direct"}}
	for i := range 100 {
		hops[fmt.Sprint(i)] = drops
		routes = append(routes, Route{Kind: kinds[i%3], Address: fmt.Sprint(i)})
	}
	run(t, hops, func(n *network) {
		n.expect("direct", 1500*time.Millisecond, routes...)
		n.settle()
		n.dialed = 0
		for i := range 600 {
			routes[0].Address = fmt.Sprint("server", i%5) // the other servers gain from it too
			n.expect(routes[0].Address, time.Millisecond, routes...)
			time.Sleep(time.Second)
		}
		n.settle()
		if n.dialed > 600+61 || len(n.Attempts("dc1")) > maxAttempts {
			n.t.Errorf("600 dials made %d attempts and left %d records", n.dialed, len(n.Attempts("dc1")))
		}
	})
}

func TestEveryGatewayGetsItsTurn(t *testing.T) {
	hops, routes := map[string]behavior{}, []Route{{Kind: RemoteGateway, Address: "good"}}
	for i := range 11 {
		hops[fmt.Sprint(i)] = closes
		routes = append(routes, Route{Kind: RemoteGateway, Address: fmt.Sprint(i)})
	}
	run(t, hops, func(n *network) {
		for range 3 {
			_, _, _ = n.dial(routes...)
		}
		n.expect("good", time.Second, routes...)
	})
}

func TestReturnsToABetterRouteEvenIfThatIsSlower(t *testing.T) {
	run(t, map[string]behavior{"local": drops, "critical": drops}, func(n *network) {
		n.expect("remote", time.Second, allRoutes...)
		n.set("local", slow)
		for range 3 {
			time.Sleep(checkInterval)
			_, _, _ = n.dial(allRoutes...)
		}
		n.settle()
		n.dialed = 0
		n.expect("local", time.Second, allRoutes...)
		if n.dialed != 1 {
			n.t.Errorf("a route that is as slow as before caused %d attempts", n.dialed)
		}
	})
}

func TestAStoppedServerUnseatsNoRoute(t *testing.T) {
	run(t, map[string]behavior{"primary": drops, "stopped": refuses}, func(n *network) {
		leftover := Route{Kind: PrimaryGateway, Address: "primary"}
		n.expect("direct", time.Second, leftover, Route{Kind: Direct, Address: "direct"})
		_, _, err := n.dial(leftover, Route{Kind: Direct, Address: "stopped"})
		if want := "direct stopped: connection refused; no response on 1 of 2 routes"; err == nil || !strings.HasPrefix(err.Error(), want) {
			n.t.Errorf("got %v, want %q", err, want)
		}
		n.expect("direct", time.Millisecond, leftover, Route{Kind: Direct, Address: "direct"})
	})
}

func TestAttemptsNameTheStepThatFailed(t *testing.T) {
	for _, c := range []struct {
		kind Kind
		hop  behavior
		want Step
	}{
		{LocalGateway, works, ""}, {LocalGateway, refuses, StepLocalGateway}, {LocalGateway, drops, StepLocalGateway},
		{LocalGateway, closes, StepRemoteGateway}, {LocalGateway, hangs, StepRemoteGateway}, {PrimaryGateway, drops, StepRemoteGateway},
		{RemoteGateway, wrongName, StepCertificateName}, {RemoteGateway, wrongCA, StepTLS}, {Direct, refuses, StepServer}, {Direct, closes, StepServer},
	} {
		run(t, map[string]behavior{"hop": c.hop}, func(n *network) {
			_, _, _ = n.dial(Route{Kind: c.kind, Address: "hop"})
			n.settle()
			got := n.Attempts("dc1")
			if len(got) != 1 || got[0].FailedStep != c.want || (got[0].Error == "") != (c.want == "") || got[0].Connected == (c.hop == drops || c.hop == refuses) {
				n.t.Errorf("%+v: got %+v", c, got)
			}
		})
	}
}

func TestARemovedDatacenterIsEvicted(t *testing.T) {
	run(t, map[string]behavior{}, func(n *network) {
		n.expect("local", time.Second, allRoutes...)
		n.removed = "dc1"
		if _, err := n.Dial(n.t.Context(), Request{Datacenter: "dc3"}); err == nil || n.Proven("dc1") != "" {
			n.t.Errorf("got %v, and dc1 still has the route %q", err, n.Proven("dc1"))
		}
	})
}
