package listener

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/linger"
)

// beginOn starts a request with a large body on a new connection. It returns nil if the limiter refuses that.
func beginOn(c *ConnLimiter, kind linger.Kind, scope Scope) (q *Request, closeConn func()) {
	conn, _ := net.Pipe()
	if c.acquire(conn) == nil {
		return nil, nil
	}
	ctx, cancel := context.WithCancel(c.ConnContext(context.Background(), conn))
	q = Begin(httptest.NewRequestWithContext(ctx, "PUT", "/", strings.NewReader(strings.Repeat("x", 2*bufferedBody))), kind, scope)
	return q, func() {
		if cancel(); kind == linger.Write { // as with HTTP/2
			c.ConnState(conn, http.StateClosed)
		}
	}
}

func TestWriteFollowsClosedWrite(t *testing.T) {
	key := Scope{Areas: 1, Key: "a"}
	for name, c := range map[string]struct {
		second Scope
		closed int // connections, starting with the first
		wait   time.Duration
		err    error
	}{
		"same key":           {key, 1, time.Minute, nil},
		"any key":            {Scope{Areas: 3}, 1, time.Minute, nil},
		"both open":          {key, 0, 0, nil},
		"other key":          {Scope{Areas: 1, Key: "b"}, 1, 0, nil},
		"other area":         {Scope{Areas: 2}, 1, 0, nil},
		"other token":        {Scope{Areas: 1, Token: "other"}, 1, 0, nil},
		"both closed":        {key, 2, linger.Grace, errDropped},
		"both closed, local": {Scope{Areas: 1, Local: true}, 2, time.Minute, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			limiter, start := NewConnLimiter(0, slog.New(slog.DiscardHandler), nil), time.Now()
			first, closeFirst := beginOn(limiter, linger.Write, key)
			defer time.AfterFunc(time.Minute, first.Finish).Stop()
			if c.closed > 0 {
				closeFirst()
			}
			second, closeSecond := beginOn(limiter, linger.Write, c.second)
			if c.closed > 1 {
				closeSecond()
			}
			if err := AwaitOrder(second); !errors.Is(err, c.err) || time.Since(start) != c.wait {
				t.Errorf("%s: got %v after %v", name, err, time.Since(start))
			}
		})
	}
}

func TestOvertakenUploadIsDroppedOnlyIfClosed(t *testing.T) {
	for closed, want := range map[bool]error{false: nil, true: errDropped} {
		limiter, key := NewConnLimiter(0, slog.New(slog.DiscardHandler), nil), Scope{Areas: 1, Key: "a"}
		first, closeFirst := beginOn(limiter, linger.Write, key)
		if beginOn(limiter, linger.Write, key); closed {
			closeFirst()
		}
		if _, err := io.ReadAll(first.HTTP.Body); !errors.Is(err, want) {
			t.Errorf("closed = %t: %v", closed, err)
		}
	}
}

func TestOnlyClosedWritesUseUpConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := NewConnLimiter(1, slog.New(slog.DiscardHandler), nil)
		read, closeRead := beginOn(limiter, linger.Read, Scope{})
		defer read.Finish()
		if closeRead(); read.Err() != nil {
			t.Fatal("the read did not continue")
		}
		write, closeWrite := beginOn(limiter, linger.Write, Scope{})
		if write == nil {
			t.Fatal("a closed read locked its client out")
		}
		if closeWrite(); admit(limiter) != refused {
			t.Error("a closed write does not count")
		}
		if write.Finish(); admit(limiter) != keepAlive {
			t.Error("a finished write still counts")
		}
	})
}

func TestTransactionIsOrderedByItsKeys(t *testing.T) {
	pending, put := Scope{Areas: 3, Pending: true}, Scope{Areas: 1, Key: "a"}
	for key, want := range map[string]error{"a": errDropped, "b": nil} {
		limiter := NewConnLimiter(0, slog.New(slog.DiscardHandler), nil)
		txn, closeTxn := beginOn(limiter, linger.Write, pending)
		beginOn(limiter, linger.Write, put)
		closeTxn()
		if _, err := io.ReadAll(txn.HTTP.Body); err != nil || !errors.Is(Narrow(txn, 1, []string{key}), want) {
			t.Errorf("an overtaken transaction on %s did not get %v; reading it got %v", key, want, err)
		}

		limiter = NewConnLimiter(0, slog.New(slog.DiscardHandler), nil)
		upload, closeUpload := beginOn(limiter, linger.Write, put)
		txn, _ = beginOn(limiter, linger.Write, pending)
		if err := Narrow(txn, 1, []string{key}); err != nil {
			t.Fatal(err)
		}
		closeUpload()
		if _, err := io.ReadAll(upload.HTTP.Body); !errors.Is(err, want) {
			t.Errorf("an upload beside a transaction on %s got %v", key, err)
		}
		if read, _ := beginOn(limiter, linger.Write, pending); len(read.earlier) > 0 {
			t.Error("a transaction that may only read waits for a write")
		}
	}
}
