//go:build e2e && linux

package gatewayfederation

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	probeInterval = 2 * time.Second
	// accessLogFormat is what a gateway logs when a connection ends. serverConnections reads it.
	accessLogFormat = "closed %UPSTREAM_CLUSTER% %DURATION% %BYTES_RECEIVED% %BYTES_SENT%\n"
)

// A sample is what the gateways have forwarded to the servers of other datacenters. Each connection counts once, where it leaves its datacenter.
type sample struct {
	opened, bytes uint64
	closed        [][]closedConnection // by datacenter
}

type closedConnection struct {
	Lifetime time.Duration
	Bytes    int // in both directions, including TLS
}

func (f *federation) sample() (s sample) {
	f.t.Helper()
	for _, d := range f.datacenters {
		opened, err := d.gateway.Sum(`^cluster\.server\.dc\d\.consul\.upstream_cx_total$`)
		f.must(err)
		bytes, err := d.gateway.Sum(`^cluster\.server\.dc\d\.consul\.upstream_cx_(rx|tx)_bytes_total$`)
		f.must(err)
		s.opened, s.bytes, s.closed = s.opened+opened, s.bytes+bytes, append(s.closed, serverConnections(d.gateway.Log()))
	}
	return s
}

func serverConnections(log string) (closed []closedConnection) {
	for line := range strings.Lines(log) {
		var cluster string
		var milliseconds, received, sent int
		if _, err := fmt.Sscanf(line, "closed server.%s %d %d %d\n", &cluster, &milliseconds, &received, &sent); err == nil {
			closed = append(closed, closedConnection{time.Duration(milliseconds) * time.Millisecond, received + sent})
		}
	}
	return closed
}

// observeIdle sends no request for a while, and returns the servers' traffic during that time. It omits the long-lived
// connections that were closed, because those for RPC expire when idle.
func (f *federation) observeIdle(duration time.Duration) (opened, bytes uint64, pushPulls []closedConnection) {
	f.t.Helper()
	before := f.sample()
	time.Sleep(duration)
	after := f.sample()
	for i := range after.closed {
		pushPulls = append(pushPulls, after.closed[i][len(before.closed[i]):]...)
	}
	pushPulls = slices.DeleteFunc(pushPulls, func(c closedConnection) bool { return c.Lifetime > probeInterval })
	return after.opened - before.opened, after.bytes - before.bytes, pushPulls
}

// testIdleGossip observes a period in which every server probes every other one. Only a push/pull may open a connection, and each
// server starts one a minute. The first periods may also open the connection between two servers that had not yet exchanged a packet.
func testIdleGossip(f *federation) {
	var servers int
	for _, d := range f.datacenters {
		servers += len(d.servers)
	}
	period := time.Duration(servers) * probeInterval
	f.eventually("a round of probes opens no connection", func() error {
		opened, bytes, pushPulls := f.observeIdle(period)
		f.t.Logf("in %s: %d bytes, %d connections opened, and these push/pulls (lifetime, bytes): %v", period, bytes, opened, pushPulls)
		if bytes == 0 || opened > uint64(servers) {
			return fmt.Errorf("%d servers opened %d connections for %d bytes", servers, opened, bytes)
		}
		return equal("new connections other than push/pulls", int(opened)-len(pushPulls), 0)
	})
	f.must(checkMembers(f.datacenters...))
}
