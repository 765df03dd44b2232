//go:build bench && linux

package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/internal/view/rowset"
)

// A version is a result built from deltas. Agents that apply the same bytes to the same version share the outcome, which
// leaves the CPU to the servers.
type version struct {
	rows *rowset.Set
	next sync.Map // patch -> *version
}

// apply returns the version and index that a message leads to.
func (t *topic) apply(base *version, message []byte) (*version, uint64, error) {
	var p view.Response
	switch _, err := p.UnmarshalMsg(message); {
	case err != nil:
		return nil, 0, err
	case p.Unchanged:
		return base, p.Index, nil
	case p.Delta == nil:
		return nil, 0, errors.New("server sent no delta")
	case p.Delta.Full:
		base = t.empty
	}
	key := string(bytes.Join(p.Delta.Patch, nil))
	next, ok := base.next.Load(key)
	if !ok {
		rows, err := base.rows.Apply(p.Delta.Patch)
		if err != nil {
			return nil, 0, err
		}
		next, _ = base.next.LoadOrStore(key, &version{rows: rows})
	}
	return next.(*version), p.Index, nil
}

// A subscriber is one stream of one agent.
type subscriber struct {
	topic *topic

	mu       sync.Mutex // guards the fields below
	current  *version
	arrivals []event
	err      error // why the stream ended
}

// receive blocks for one message and applies it.
func (s *subscriber) receive(stream *rpc.Stream) error {
	message, err := stream.Next(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err = err; err == nil {
		var index uint64
		s.current, index, s.err = s.topic.apply(s.current, message)
		s.arrivals = append(s.arrivals, event{index, time.Now()})
	}
	return s.err
}

// latencies returns the delay from each write to the first result that included it. It fails if a write is outstanding.
func (s *subscriber) latencies() (delays []time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, fmt.Errorf("stream of %s: %w", s.topic.name, s.err)
	}
	for _, write := range s.topic.writes {
		i := slices.IndexFunc(s.arrivals, func(e event) bool { return e.index >= write.index })
		if i < 0 {
			return nil, fmt.Errorf("stream of %s has not reached index %d", s.topic.name, write.index)
		}
		delays = append(delays, s.arrivals[i].at.Sub(write.at))
	}
	return delays, nil
}

// open opens the stream and waits for the initial result.
func (s *subscriber) open(pool *rpc.Pool, to *server, token string) (*rpc.Stream, error) {
	stream, err := pool.Stream(context.Background(), to.target, rpc.Header{Token: token, Direct: true}, router.FollowMethod, s.topic.request)
	if err != nil {
		return nil, err
	}
	if err := s.receive(stream); err != nil {
		stream.Close()
		return nil, err
	}
	return stream, nil
}

// drain applies messages until the stream ends.
func (s *subscriber) drain(stream *rpc.Stream) {
	defer stream.Close()
	for s.receive(stream) == nil {
	}
}

// subscribe is open with a goroutine that drains the stream. That ends when the pool stops.
func (s *subscriber) subscribe(pool *rpc.Pool, to *server, token string) error {
	stream, err := s.open(pool, to, token)
	if err == nil {
		go s.drain(stream)
	}
	return err
}

type dialFunc = func(context.Context, rpc.Target) (net.Conn, error)

// newPool returns the connection pool of one agent.
func newPool(b *testing.B, dial dialFunc) *rpc.Pool {
	pool := rpc.NewPool(rpc.PoolConfig{Dial: dial, Sentinels: router.Sentinels})
	b.Cleanup(pool.Stop)
	return pool
}

// dialCounting opens connections that add the bytes they read to received.
func dialCounting(received *atomic.Int64) dialFunc {
	return func(ctx context.Context, t rpc.Target) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.Address)
		if err != nil {
			return nil, err
		}
		return countingConn{conn, received}, nil
	}
}

type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
