package listener

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/problem"
)

const refused, oneRequest, keepAlive = "refused", "one request", "keep-alive"

// admit returns how the limiter treats a new connection, which it then releases.
func admit(c *ConnLimiter) string {
	conn, _ := net.Pipe()
	tracked := c.acquire(conn)
	if tracked == nil {
		return refused
	}
	defer c.release(conn)
	if tracked.oneRequest {
		return oneRequest
	}
	return keepAlive
}

type testConn struct {
	net.Conn
	limiter *ConnLimiter
	ctx     context.Context
}

func open(t *testing.T, c *ConnLimiter) testConn {
	t.Helper()
	conn, _ := net.Pipe()
	if c.acquire(conn) == nil {
		t.Fatal("the connection was refused")
	}
	return testConn{conn, c, c.ConnContext(t.Context(), conn)}
}

func (c testConn) begin(kind linger.Kind) *Request {
	return Begin(httptest.NewRequestWithContext(c.ctx, "GET", "/", nil), kind, Scope{})
}

func (c testConn) close() { c.limiter.ConnState(c.Conn, http.StateClosed) }

func expectAdmission(t *testing.T, c *ConnLimiter, when, want string) {
	t.Helper()
	if got := admit(c); got != want {
		t.Errorf("%s: got %s, want %s", when, got, want)
	}
}

func TestOnlyBusyConnectionsCauseRefusals(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	problems := problem.NewTracker(logger, problem.Kinds())
	defer problems.Stop()
	c := NewConnLimiter(1, logger, problems)
	expectAdmission(t, c, "below the limit", keepAlive)
	if log.Len() > 0 {
		t.Errorf("below the limit: logged %s", &log)
	}
	conn := open(t, c)
	expectAdmission(t, c, "before the first request", refused)
	first, second := conn.begin(linger.Read), conn.begin(linger.Blocking) // as with HTTP/2
	first.Finish()
	expectAdmission(t, c, "with one request left", refused)
	second.Finish()
	expectAdmission(t, c, "idle", oneRequest)
	expectAdmission(t, c, "still idle", oneRequest)
	write := conn.begin(linger.Write)
	expectAdmission(t, c, "busy again", refused)
	conn.close()
	expectAdmission(t, c, "closed during a write", refused)
	write.Finish()
	expectAdmission(t, c, "after the write", keepAlive)
	if first.MustClose() || len(c.conns)+len(c.addresses) > 0 {
		t.Errorf("MustClose = %t, and %v and %v are left", first.MustClose(), c.conns, c.addresses)
	}
	if got := problems.LastError(problem.ConnectionLimit); !strings.Contains(got, "http_max_conns_per_client is 1") {
		t.Errorf("the problem is %q", got)
	}
	for _, message := range []string{"limited an HTTP connection", "problem=connection_limit subject=pipe"} {
		if strings.Count(log.String(), message) != 1 {
			t.Errorf("the log does not have %q once:\n%s", message, &log)
		}
	}
}

func TestAddressHoldsAtMostTwiceTheLimit(t *testing.T) {
	const limit = 3
	c := NewConnLimiter(limit, slog.New(slog.DiscardHandler), nil)
	var conns []testConn
	for i := range 2 * limit {
		conns = append(conns, open(t, c))
		q := conns[i].begin(linger.Read)
		if q.Finish(); q.MustClose() != (i >= limit) {
			t.Errorf("connection %d: MustClose = %t", i+1, q.MustClose())
		}
	}
	expectAdmission(t, c, "at twice the limit", refused)
	conns[0].close()
	expectAdmission(t, c, "after an idle connection has closed", refused)
	conns[limit].close()
	expectAdmission(t, c, "after a busy connection has closed", oneRequest)
	conns[limit+1].close()
	conns[limit+2].close()
	expectAdmission(t, c, "below the limit again", keepAlive)
}

func TestChangedLimit(t *testing.T) {
	c := NewConnLimiter(0, slog.New(slog.DiscardHandler), nil)
	for range 5 {
		open(t, c).begin(linger.Read).Finish()
	}
	c.SetLimit(1)
	extra := open(t, c)
	expectAdmission(t, c, "with a lower limit and a busy connection", refused)
	c.SetLimit(6)
	expectAdmission(t, c, "at the new limit", oneRequest)
	c.SetLimit(7)
	expectAdmission(t, c, "below the new limit", keepAlive)
	q := extra.begin(linger.Read)
	if q.Finish(); !q.MustClose() {
		t.Error("a connection for one request outlives it")
	}
}
