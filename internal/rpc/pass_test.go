package rpc_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/rpc"
)

// A relay is a pair whose server passes the call "Far.X" on to itself, over another connection, as "X".
type relay struct {
	*pair
	far    rpc.Target
	served atomic.Int32 // calls that were not passed on
	ended  chan error   // of calls of Wait
}

// inRelay runs a test in fake time with a relay to which connections are open.
func inRelay(t *testing.T, s setup, test func(r *relay)) {
	r := &relay{far: rpc.Target{ID: "server", Address: "server:8300", Datacenter: "far"}}
	s.server.Pass = func(ctx context.Context, q *rpc.Request, answer func(func() ([]byte, error))) func() {
		method, far := strings.CutPrefix(q.Method, "Far.")
		if !far {
			return nil
		}
		return r.pool.Begin(ctx, r.far, q.Header, method, q.Args, func(reply []byte, err error) {
			answer(func() ([]byte, error) { return reply, err })
		})
	}
	inPair(t, echoes(func(ctx context.Context, q *rpc.Request) ([]byte, error) {
		switch q.Method {
		case "Fail":
			return nil, rpc.Errorf(rpc.Conflict, "in the way")
		case "Long":
			return make([]byte, 1<<20), nil
		case "Wait":
			<-ctx.Done()
			r.ended <- ctx.Err()
			return nil, ctx.Err()
		}
		r.served.Add(1)
		return []byte("served"), nil
	}), s, func(p *pair) {
		r.pair, r.ended = p, make(chan error, 1)
		for _, t := range []rpc.Target{p.target, r.far} {
			if _, err := p.pool.Call(p.Context(), t, rpc.Header{}, "Echo", nil); err != nil {
				p.Fatal(err)
			}
		}
		test(r)
	})
}

func TestPass(t *testing.T) {
	inRelay(t, setup{}, func(r *relay) {
		for range 3 {
			if reply, err := r.call(r.Context(), "Far.Echo", []byte("x")); string(reply) != "x" || err != nil {
				r.Errorf("%q, %v", reply, err)
			}
			if reply, err := r.call(r.Context(), "Far.Long", nil); len(reply) != 1<<20 || err != nil {
				r.Errorf("%d bytes, %v", len(reply), err)
			}
			if _, err := r.call(r.Context(), "Far.Fail", nil); rpc.CodeOf(err) != rpc.Conflict || err.Error() != "in the way" {
				r.Errorf("the error becomes %#v", err)
			}
		}
		if n := r.served.Load(); n != 0 {
			r.Errorf("%d calls were not passed on", n)
		}
	})
}

// What cannot be passed on at once is served as any other call.
func TestCallsThatAreNotPassed(t *testing.T) {
	inRelay(t, setup{}, func(r *relay) {
		served := func(what string, args []byte) {
			if reply, err := r.call(r.Context(), "Far.Echo", args); string(reply) != "served" || err != nil {
				r.Errorf("%s: %.20q, %v", what, reply, err)
			}
		}
		served("long arguments", make([]byte, 1<<20))
		r.pool.Forget(r.far)
		served("no connection", nil)
	})
}

// Who gives up a call ends it where it was passed on to.
func TestAPassedCallIsCanceled(t *testing.T) {
	inRelay(t, setup{}, func(r *relay) {
		for _, want := range []error{context.Canceled, context.DeadlineExceeded} {
			ctx, cancel := context.WithCancel(r.Context())
			if errors.Is(want, context.DeadlineExceeded) {
				ctx, cancel = context.WithTimeout(r.Context(), time.Minute)
			} else {
				time.AfterFunc(time.Minute, cancel)
			}
			within(r, time.Minute, func() {
				if _, err := r.call(ctx, "Far.Wait", nil); !errors.Is(err, want) {
					r.Errorf("the caller gets %v", err)
				}
				if err := <-r.ended; !slices.ContainsFunc([]error{context.Canceled, want}, func(e error) bool { return errors.Is(err, e) }) {
					r.Errorf("the handler gets %v", err)
				}
			})
			cancel()
			synctest.Wait()
			r.answers()
		}
	})
}

// A call is lost with the connection that it was passed on over, and holds up nobody who stops.
func TestAPassedCallIsLost(t *testing.T) {
	for what, end := range map[string]func(r *relay){
		"the connection is given up": func(r *relay) { r.pool.Forget(r.far) },
		"the server stops":           func(r *relay) { r.server.Stop() },
	} {
		inRelay(t, setup{}, func(r *relay) {
			time.AfterFunc(time.Minute, func() { end(r) })
			within(r, time.Minute, func() {
				if _, err := r.call(r.Context(), "Far.Wait", nil); rpc.CodeOf(err) != rpc.Unreachable {
					r.Errorf("%s: %v", what, err)
				}
				<-r.ended
			})
		})
	}
}

// Who does not read the answers to calls that are passed on holds up nobody else whose calls go the same way.
func TestPassedCallsOfWhoDoesNotRead(t *testing.T) {
	inRelay(t, setup{}, func(r *relay) {
		conn, err := r.network.dial(r.Context(), "server:8300")
		if err != nil {
			r.Fatal(err)
		}
		defer conn.Close()
		sent := join(greeting, welcome)
		for i := range 100 { // which fill what the connection takes
			if _, err := conn.Write(append(sent, frame(call, 0, uint64(i+1), request(0, "Far.Echo", string(make([]byte, 4000)))...)...)); err != nil {
				r.Fatal(err)
			}
			sent = nil
			time.Sleep(10 * time.Millisecond)
		}
		within(r, 0, func() {
			if reply, err := r.call(r.Context(), "Far.Echo", []byte("x")); string(reply) != "x" || err != nil {
				r.Errorf("%q, %v", reply, err)
			}
		})
	})
}
