package health

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/sys/socket"
)

// udpPayload is the datagram that a UDP check sends. The server need not understand it.
const udpPayload = "health"

// A udpProber sends a datagram. Any response passes, and so does a timeout, because many servers ignore unknown input. A closed
// port fails through the host's ICMP error.
type udpProber struct {
	address string
	timeout time.Duration
	dial    DialFunc
}

func newUDP(env environment, d *catalog.CheckDefinition) (prober, error) {
	return &udpProber{d.UDP, timeout(d, DefaultTimeout), env.dial()}, nil
}

func (p *udpProber) probe(ctx context.Context) result {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	conn, err := p.dial(ctx, "udp", p.address)
	if err != nil {
		return failed(err)
	}
	defer conn.Close()
	if err := socket.ReportUnreachable(conn.(*net.UDPConn)); err != nil {
		return failed(err)
	}
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if _, err := conn.Write([]byte(udpPayload)); err != nil {
		return failed(err)
	}
	// On Windows, a read fails if the response does not fit.
	if _, err := conn.Read(make([]byte, math.MaxUint16)); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return failed(err)
	}
	return passing(fmt.Sprintf("UDP connect %s: Success", p.address))
}
