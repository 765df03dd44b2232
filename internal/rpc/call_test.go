package rpc_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

func TestCallDeliversRequestAndResponse(t *testing.T) {
	var got rpc.Request
	withPair(t, fakeHandler{call: func(_ context.Context, r *rpc.Request) ([]byte, error) {
		got = *r
		got.Args = bytes.Clone(r.Args)
		return []byte("response"), nil
	}}, setup{}, func(p *pair) {
		header := rpc.Header{Token: strings.Repeat("t", 700), Datacenter: "dc2", Source: "192.0.2.9", Note: "why"}
		reply, err := p.pool.Call(p.Context(), p.target, header, "KV.Get", []byte("arguments"))
		if err != nil || string(reply) != "response" {
			p.Errorf("%q, %v", reply, err)
		}
		if got.Header != header || got.Method != "KV.Get" || string(got.Args) != "arguments" {
			p.Errorf("handler received %+v", got)
		}
	})
}

// Arguments and responses of any size arrive intact.
func TestMessageSizes(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		for _, n := range []int{0, 1, 60_000, 65_400, 65_523, 65_524, 65_525, 65_536, 131_048, 131_049, 1 << 20, 9 << 20} {
			args := make([]byte, n)
			for i := range args {
				args[i] = byte(i * 31 / 7)
			}
			reply, err := p.call(p.Context(), "Echo", args)
			if err != nil || !bytes.Equal(reply, args) {
				p.Errorf("%d bytes: %d came back, %v", n, len(reply), err)
			}
		}
	})
}

func TestConcurrentCallsShareConnection(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		var running sync.WaitGroup
		for i := range 2000 {
			running.Go(func() {
				text := bytes.Repeat([]byte(fmt.Sprint(i, " ")), i)
				if reply, err := p.call(p.Context(), "Echo", text); err != nil || !bytes.Equal(reply, text) {
					p.Errorf("call %d: %d bytes of %d, %v", i, len(reply), len(text), err)
				}
			})
		}
		running.Wait()
		if p.network.dials != 1 {
			p.Errorf("%d connections", p.network.dials)
		}
	})
}

// same reports whether err is value itself rather than a wrapper.
func same(err, value error) bool { return any(err) == any(value) }

type coded struct{ code, text string }

func (e *coded) Error() string { return e.text }

func (e *coded) ErrorCode() string { return e.code }

func TestErrorsCrossTheNetwork(t *testing.T) {
	sentinel := reason.With(&coded{"no_leader", "No cluster leader"}, reason.NoLeader)
	cases := []struct {
		name     string
		returned error
		same     error // the target for errors.Is
		code     rpc.Code
		text     string
	}{
		{"with a code", &rpc.Error{Code: rpc.NotFound, Text: "no such thing"}, nil, rpc.NotFound, "no such thing"},
		{"wrapped", fmt.Errorf("find: %w", &rpc.Error{Code: rpc.NotFound, Text: "nothing"}), nil, rpc.NotFound, "find: nothing"},
		{"without a code", errors.New("broken"), nil, rpc.Internal, "broken"},
		{"a sentinel", sentinel, sentinel, rpc.NoLeader, "No cluster leader"},
		{"a wrapped sentinel", fmt.Errorf("write: %w", sentinel), sentinel, rpc.NoLeader, "write: No cluster leader"},
		{"the text of a sentinel", errors.New("No cluster leader"), nil, rpc.Internal, "No cluster leader"},
		{"the code of a sentinel", &coded{"no_leader", "Other"}, nil, rpc.NoLeader, "Other"},
		{"ErrNoDatacenter", rpc.ErrNoDatacenter, rpc.ErrNoDatacenter, rpc.NoDatacenter, "No path to datacenter"},
		{"canceled", fmt.Errorf("wait: %w", context.Canceled), context.Canceled, rpc.Internal, "context canceled"},
		{"deadline", context.DeadlineExceeded, context.DeadlineExceeded, rpc.Internal, "context deadline exceeded"},
		{"oversized", errors.New(strings.Repeat("ä", 1<<20)), nil, rpc.Internal, strings.Repeat("ä", 16<<10)},
		{"oversized and wrapped", fmt.Errorf("%w, yes", &coded{"x", strings.Repeat("ä", 1<<20)}), nil, "x", strings.Repeat("ä", 16<<10)},
		{"oversized code", &coded{strings.Repeat("x", 300), "odd"}, nil, rpc.Internal, "odd"},
		{"empty", &coded{"", ""}, nil, rpc.Internal, ""},
	}
	var returned error
	fail := fakeHandler{
		call:   func(context.Context, *rpc.Request) ([]byte, error) { return []byte("unused"), returned },
		stream: func(context.Context, *rpc.Request, func([]byte) error) error { return returned },
		transfer: func(context.Context, *rpc.Request, io.Reader, io.Writer) error {
			return returned
		},
	}
	withPair(t, fail, setup{pool: rpc.PoolConfig{Sentinels: []error{sentinel, rpc.ErrNoDatacenter}}}, func(p *pair) {
		for _, c := range cases {
			returned = c.returned
			_, callErr := p.call(p.Context(), "Fail", nil)
			stream, err := p.pool.Stream(p.Context(), p.target, rpc.Header{}, "Fail", nil)
			if err != nil {
				p.Fatal(err)
			}
			_, streamErr := stream.Next(p.Context())
			transferErr := p.pool.Transfer(p.Context(), p.target, rpc.Header{}, "Fail", nil, nil, nil)
			for _, err := range []error{callErr, streamErr, transferErr} {
				if err == nil || err.Error() != c.text || rpc.CodeOf(err) != c.code || c.same != nil && !errors.Is(err, c.same) {
					p.Errorf("%s: %#v", c.name, err)
				}
			}
			if c.name == "a sentinel" && !same(callErr, sentinel) {
				p.Errorf("%s is %#v", c.name, callErr)
			}
		}
	})
}

func TestPanicReturnsInternalError(t *testing.T) {
	fail := func() error { panic("oh") }
	withPair(t, fakeHandler{
		call:     func(context.Context, *rpc.Request) ([]byte, error) { return nil, fail() },
		transfer: func(context.Context, *rpc.Request, io.Reader, io.Writer) error { return fail() },
	}, setup{}, func(p *pair) {
		for range 2 {
			_, err := p.call(p.Context(), "Fail", nil)
			transferErr := p.pool.Transfer(p.Context(), p.target, rpc.Header{}, "Fail", nil, nil, nil)
			for _, err := range []error{err, transferErr} {
				if rpc.CodeOf(err) != rpc.Internal || err.Error() != "internal error" {
					p.Errorf("%#v", err)
				}
			}
		}
	})
}

func TestCancelReachesHandler(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		for _, length := range []int{10, 100_000} {
			ctx, cancel := context.WithCancel(p.Context())
			time.AfterFunc(time.Minute, cancel)
			assertWithin(p, time.Minute, func() {
				if _, err := p.call(ctx, "Wait", make([]byte, length)); !errors.Is(err, context.Canceled) {
					p.Errorf("caller error = %v", err)
				}
				synctest.Wait()
				select {
				case err := <-ended:
					if !errors.Is(err, context.Canceled) {
						p.Errorf("handler error = %v", err)
					}
				default:
					p.Error("handler was not canceled")
				}
			})
			p.assertServing()
		}
	})
}

func TestDeadlineReachesHandler(t *testing.T) {
	var remaining time.Duration
	ended := make(chan error, 1)
	withPair(t, echoHandler(func(ctx context.Context, r *rpc.Request) ([]byte, error) {
		deadline, _ := ctx.Deadline()
		remaining = time.Until(deadline)
		if r.Method == "Timer" { // Wait on a derived context.
			derived, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			ctx = derived
		}
		<-ctx.Done()
		ended <- ctx.Err()
		return nil, ctx.Err()
	}), setup{}, func(p *pair) {
		for _, method := range []string{"Wait", "Timer"} {
			ctx, cancel := context.WithTimeout(p.Context(), time.Minute)
			assertWithin(p, time.Minute, func() {
				if _, err := p.call(ctx, method, nil); !errors.Is(err, context.DeadlineExceeded) {
					p.Errorf("caller error = %v", err)
				}
				if err := <-ended; !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
					p.Errorf("handler error = %v", err)
				}
			})
			if remaining != time.Minute {
				p.Errorf("handler timeout = %v", remaining)
			}
			if _, err := p.call(ctx, "Echo", nil); !errors.Is(err, context.DeadlineExceeded) {
				p.Errorf("call after the deadline: %v", err)
			}
			cancel()
		}
	})
}

// Large requests and responses do not delay small calls.
func TestLargeMessagesDoNotBlockSmallOnes(t *testing.T) {
	large := make([]byte, 8<<20)
	withPair(t, echoHandler(func(_ context.Context, r *rpc.Request) ([]byte, error) {
		if r.Method == "Large" {
			return large, nil
		}
		return nil, nil
	}), setup{rate: 1 << 20}, func(p *pair) {
		for _, method := range []string{"Large", "Upload"} {
			var args []byte
			if method == "Upload" {
				args = large
			}
			var running sync.WaitGroup
			for range 2 { // The two large messages interleave.
				running.Go(func() {
					start := time.Now()
					if reply, err := p.call(p.Context(), method, args); err != nil || len(reply)+len(args) != len(large) {
						p.Errorf("%s: %d bytes, %v", method, len(reply), err)
					}
					if took := time.Since(start); took < 15*time.Second || took > 18*time.Second {
						p.Errorf("%s took %v", method, took)
					}
				})
			}
			for range 10 {
				time.Sleep(time.Second)
				assertWithin(p, time.Second, p.assertServing)
			}
			running.Wait()
		}
	})
}

// The rest of a large response is dropped when the call is canceled.
func TestCanceledResponseIsDropped(t *testing.T) {
	withPair(t, echoHandler(func(context.Context, *rpc.Request) ([]byte, error) { return make([]byte, 100<<20), nil }), setup{rate: 1 << 20}, func(p *pair) {
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		if _, err := p.call(ctx, "Large", nil); !errors.Is(err, context.DeadlineExceeded) {
			p.Error(err)
		}
		assertWithin(p, time.Second, p.assertServing)
		before := p.network.written()
		p.assertServing()
		if n := p.network.written() - before; n > 1000 {
			p.Errorf("%d bytes for a small call", n)
		}
	})
}

func TestSizeAndConcurrencyLimits(t *testing.T) {
	limits := rpc.ServerConfig{MaxCalls: 3, MaxArgs: 200_000, MaxPending: 300_000}
	withBlockingHandler(t, setup{server: limits, pool: rpc.PoolConfig{MaxReply: 150_000}}, func(p *pair, ended chan error) {
		limited := func(label string, err error) {
			p.Helper()
			if rpc.CodeOf(err) != rpc.Limited {
				p.Errorf("%s: %v", label, err)
			}
			p.assertServing()
		}
		_, err := p.call(p.Context(), "Echo", make([]byte, 200_001))
		limited("large arguments", err)
		if !strings.Contains(fmt.Sprint(err), "limits.kv_max_value_size") {
			p.Errorf("the error does not name the servers' setting: %v", err)
		}
		_, err = p.call(p.Context(), "Echo", make([]byte, 5_000_000))
		limited("very large arguments", err)
		_, err = p.call(p.Context(), "Echo", make([]byte, 150_001))
		limited("large response", err)
		synctest.Wait() // Let the server release the call.
		if reply, err := p.call(p.Context(), "Echo", make([]byte, 150_000)); err != nil || len(reply) != 150_000 {
			p.Errorf("%d bytes, %v", len(reply), err)
		}
		synctest.Wait()
		ctx, cancel := context.WithCancel(p.Context())
		var running sync.WaitGroup
		wait := func(length int) {
			running.Go(func() { _, _ = p.call(ctx, "Wait", make([]byte, length)) })
			synctest.Wait()
		}
		wait(180_000)
		_, err = p.call(p.Context(), "Echo", make([]byte, 150_000))
		limited("total size limit", err)
		wait(10)
		wait(10)
		_, err = p.call(p.Context(), "Echo", nil)
		if rpc.CodeOf(err) != rpc.Limited {
			p.Errorf("too many calls: %v", err)
		}
		cancel()
		running.Wait()
		synctest.Wait()
		p.assertServing()
		if len(ended) != 3 {
			p.Errorf("%d handlers were canceled, want 3", len(ended))
		}
		for _, h := range []rpc.Header{{Token: strings.Repeat("x", 17<<10)}, {Datacenter: strings.Repeat("x", 256)}} {
			if _, err := p.pool.Call(p.Context(), p.target, h, "Echo", nil); rpc.CodeOf(err) != rpc.Invalid {
				p.Errorf("oversized header: %v", err)
			}
		}
	})
}
