package fakenet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// readByte waits up to a minute for one byte.
func readByte(c net.Conn) error {
	if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

func TestCutOneWayBlocksOneDirection(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.CutOneWay(ipA, ipB)
		p.write(p.near, "a")
		p.write(p.far, "b")
		if err := readByte(p.near); err != nil {
			p.t.Errorf("read in the open direction: %v", err)
		}
		if err := readByte(p.far); !errors.Is(err, os.ErrDeadlineExceeded) {
			p.t.Errorf("read in the blocked direction: %v", err)
		}
		if _, err := p.b.Dial(context.Background(), ipA+":80"); !errors.Is(err, syscall.ETIMEDOUT) {
			p.t.Errorf("dial without a return path: %v", err)
		}
		p.net.HealAll()
		time.Sleep(maxRTO)
		if err := readByte(p.far); err != nil {
			p.t.Errorf("read after healing: %v", err)
		}
	})
}

func TestBlockedPortLeavesOtherPortsOpen(t *testing.T) {
	for _, block := range []func(*Network){func(n *Network) { n.BlockIncoming(ipB, 80) }, func(n *Network) { n.BlockOutgoing(ipA, 80) }} {
		withFixture(t, func(p *fixture) {
			block(p.net)
			p.write(p.far, "b")
			if err := readByte(p.near); !errors.Is(err, os.ErrDeadlineExceeded) {
				p.t.Errorf("read on an established connection: %v", err)
			}
			if _, err := p.a.Dial(context.Background(), ipB+":80"); !errors.Is(err, syscall.ETIMEDOUT) {
				p.t.Errorf("dial the blocked port: %v", err)
			}
			if _, err := p.a.Dial(context.Background(), ipB+":81"); !errors.Is(err, syscall.ECONNREFUSED) {
				p.t.Errorf("dial another port: %v", err)
			}
			if _, err := p.b.Dial(context.Background(), ipA+":80"); !errors.Is(err, syscall.ECONNREFUSED) {
				p.t.Errorf("dial in the other direction: %v", err)
			}
			p.net.HealAll()
			time.Sleep(maxRTO)
			if err := readByte(p.near); err != nil {
				p.t.Errorf("read after healing: %v", err)
			}
		})
	}
}

func TestThrottleLimitsThroughput(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.Throttle(ipB, 2)
		start := time.Now()
		p.write(p.near, "abcd")
		p.write(p.near, "efgh")
		if _, err := io.ReadFull(p.far, make([]byte, 8)); err != nil || time.Since(start).Round(time.Second) != 4*time.Second {
			p.t.Errorf("read 8 bytes in %s: %v", time.Since(start), err)
		}
	})
}

func TestResetBreaksBothEnds(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.write(p.near, "a")
		p.net.Reset(ipB)
		for _, c := range []net.Conn{p.near, p.far} {
			if err := readByte(c); !errors.Is(err, syscall.ECONNRESET) {
				p.t.Errorf("read at %s: %v", c.LocalAddr(), err)
			}
		}
	})
}
