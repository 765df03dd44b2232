package forward

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"lictor/internal/proxy/relay"
	"lictor/internal/test/kit/tier"
)

const stalledUploadBytes = 64 << 20

// uploadUntilStalled starts an upload that exceeds all buffers, and returns the number of bytes that are left to send.
func uploadUntilStalled(c rawConn) (left int) {
	defer c.SetWriteDeadline(time.Time{})
	c.send(fmt.Sprintf("PUT / HTTP/1.1\nHost: h\nContent-Length: %d\n\n", stalledUploadBytes))
	part := make([]byte, 64<<10)
	for left = stalledUploadBytes; left > 0; {
		c.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := c.Write(part)
		left -= n
		if err != nil {
			break
		}
	}
	return left
}

func TestStalledUploadEndsOnBothProxiesWhenItsClientLeaves(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			frozen := service(t, func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
			receiving := newTestProxy(t, Route{Protocol: protocol}, frozen)
			calling := newTestProxy(t, Route{Protocol: protocol}, receiving.addr)
			c := calling.connect(t)
			uploadUntilStalled(c)
			relay.Reset(c.Conn)
			for _, p := range []*testProxy{calling, receiving} {
				expect(t, "failure", receive(t, p.records).Failure, "client_closed")
				expect(t, "active requests", p.limiter.active.Load(), 0)
			}
		})
	}
}

func TestPendingUploadEndsWhenItsClientLeaves(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	p := newTestProxy(t, Route{Protocol: "http"}, listen(t, func(conn net.Conn) { conn.Close() }))
	p.limiter = NewLimiter(Limits{MaxConnections: 1})
	p.limiter.connections.TryAcquire(1)
	c := p.connect(t)
	c.send("PUT / HTTP/1.1\nHost: h\nContent-Length: 100000\n\npart")
	c.Close()
	expect(t, "failure", receive(t, p.records).Failure, "client_closed")
	expect(t, "pending requests", p.limiter.pending.Load(), 0)
}

func TestStalledUploadContinuesWhileItsClientWaits(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	p := newTestProxy(t, Route{Protocol: "http"}, service(t, func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(5 * time.Second) // long enough to count as stalled
		if n, _ := io.Copy(io.Discard, r.Body); n != stalledUploadBytes {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	c := p.connect(t)
	c.Write(make([]byte, uploadUntilStalled(c)))
	expect(t, "status", receive(t, p.records).Status, http.StatusOK)
}
