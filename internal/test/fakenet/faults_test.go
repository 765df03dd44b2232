package fakenet

import (
	"context"
	"errors"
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
