package rpc_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/rpc"
)

// Frame kinds, repeated here to pin their wire values.
const (
	hello byte = iota + 1
	call
	stream
	transfer
	args
	cancel
	credit
	ping
	pong
	reply
	item
	end
	failure
	refuse
)

// frame encodes a frame independently of the code under test.
func frame(kind, flags byte, call uint64, payload ...byte) []byte {
	b := []byte{byte(len(payload) >> 8), byte(len(payload)), kind, flags}
	return append(binary.BigEndian.AppendUint64(b, call), payload...)
}

var (
	preamble   = []byte{rpc.ProtocolCalls, 0}
	helloFrame = frame(hello, 0, 0, 0, 4, 0, 1) // as 0.12.0 sends it
	noTimeout  = make([]byte, 8)
)

// request returns the payload of a call frame.
func request(window uint32, method, text string) []byte {
	b := binary.BigEndian.AppendUint32(slices.Clone(noTimeout), window)
	b = append(append(b, 0, byte(len(method))), method...)
	return append(append(b, 3, 'd', 'c', '1', 0, 2, 't', 'k'), text...)
}

func join(parts ...[]byte) []byte { return slices.Concat(parts...) }

// These bytes are the wire protocol, which other releases depend on.
func TestProtocolIsPinned(t *testing.T) {
	withPair(t, fakeHandler{
		call: func(ctx context.Context, r *rpc.Request) ([]byte, error) {
			deadline, _ := ctx.Deadline()
			switch {
			case r.Method == "Fail":
				return nil, errors.Join(&rpc.Error{Code: rpc.NotFound, Text: "nothing"}, io.EOF)
			case r.Method != "KV.Get" || r.Datacenter != "dc1" || r.Token != "tk" || time.Until(deadline) != time.Second:
				return nil, errors.New("unexpected request")
			}
			return append([]byte("got "), r.Args...), nil
		},
		stream: func(_ context.Context, r *rpc.Request, send func([]byte) error) error { return send(r.Args) },
	}, setup{}, func(p *pair) {
		timed := request(0, "KV.Get", "abc")
		binary.BigEndian.PutUint64(timed, uint64(time.Second))
		exchanges := []struct{ sent, want []byte }{
			{join([]byte{2, 6}, []byte("server"), []byte{0, 4, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 1}), []byte{0, 4, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 4}},
			{frame(2, 0, 7, timed...), frame(10, 0, 7, []byte("got abc")...)},
			{join(frame(2, 1, 8, timed...), frame(5, 1, 8, 'd'), frame(5, 0, 8, 'e')), frame(10, 0, 8, []byte("got abcde")...)},
			{frame(2, 0, 9, request(0, "Fail", "")...), frame(13, 0, 9, []byte("\x09not_found\x00\x00\x00\x00\x00\x01nothing\nEOF")...)},
			{frame(3, 0, 10, request(100, "", "x")...), join(frame(11, 0, 10, 'x'), frame(12, 0, 10))},
			{frame(8, 0, 0), frame(9, 0, 0)},
		}
		conn, err := p.network.dial(p.Context(), "server:8300")
		if err != nil {
			p.Fatal(err)
		}
		defer conn.Close()
		for i, e := range exchanges {
			if _, err := conn.Write(e.sent); err != nil {
				p.Fatal(err)
			}
			got := make([]byte, len(e.want))
			if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, e.want) {
				p.Fatalf("exchange %d: %q, %v", i, got, err)
			}
		}
	})
}

func TestServerClosesOnInvalidFrames(t *testing.T) {
	open := join(preamble, helloFrame)
	first := frame(call, 0, 1, request(0, "Wait", "")...)
	bad := map[string][]byte{
		"no hello":                  join(preamble, first),
		"a short hello":             join(preamble, frame(hello, 0, 0, 0, 1, 0)),
		"a fragmented hello":        join(preamble, frame(hello, 1, 0, 0, 1, 0, 1)),
		"a version too new":         join(preamble, frame(hello, 0, 0, 0, 9, 0, 5)),
		"a version too old":         join(preamble, frame(hello, 0, 0, 0, 3, 0, 1)),
		"a second hello":            join(open, helloFrame),
		"an oversized frame":        join(open, []byte{0xff, 0xf5, call, 0}, make([]byte, 70000)),
		"an unknown kind":           join(open, frame(99, 0, 1)),
		"the kind 0":                join(open, frame(0, 0, 1)),
		"an unknown flag":           join(open, frame(call, 2, 1, request(0, "Wait", "")...)),
		"a truncated header":        join(open, frame(call, 0, 1, request(0, "Wait", "")[:24]...)),
		"no header":                 join(open, frame(call, 0, 1)),
		"a fragmented header":       join(open, frame(call, 1, 1, 0), frame(args, 0, 1, request(0, "Wait", "")[1:]...)),
		"a truncated method":        join(open, frame(call, 0, 1, append(make([]byte, 13), 200, 'x')...)),
		"an oversized token":        join(open, frame(call, 0, 1, append(append(make([]byte, 15), 0x40, 1), make([]byte, 0x4001)...)...)),
		"an unknown header flag":    join(open, frame(call, 0, 1, append(append(make([]byte, 12), 8), request(0, "Wait", "")[13:]...)...)),
		"a duplicate call ID":       join(open, first, first),
		"arguments after the last":  join(open, first, frame(args, 0, 1, 1)),
		"credit for a call":         join(open, first, frame(credit, 0, 1, 0, 0, 0, 1)),
		"credit without amount":     join(open, frame(stream, 0, 1, request(9, "Wait", "")...), frame(credit, 0, 1)),
		"excess credit":             join(open, frame(stream, 0, 1, request(9, "Wait", "")...), frame(credit, 0, 1, 0x7f, 0xff, 0xff, 0xff)),
		"an oversized window":       join(open, frame(stream, 0, 1, request(1<<31, "Wait", "")...)),
		"a transfer":                join(open, frame(transfer, 0, 1, request(0, "Wait", "")...)),
		"a reply":                   join(open, first, frame(reply, 0, 1)),
		"a message":                 join(open, first, frame(item, 0, 1)),
		"an end":                    join(open, first, frame(end, 0, 1)),
		"an error":                  join(open, first, frame(failure, 0, 1)),
		"a refusal":                 join(open, first, frame(refuse, 0, 1)),
		"a call for bulk":           join([]byte{rpc.ProtocolBulk, 0}, helloFrame, first),
		"bulk without hello":        join([]byte{rpc.ProtocolBulk, 0}, frame(transfer, 0, 0, request(0, "Wait", "")...)),
		"bulk without header":       join([]byte{rpc.ProtocolBulk, 0}, helloFrame, frame(transfer, 0, 0)),
		"bulk data after the end":   join([]byte{rpc.ProtocolBulk, 0}, helloFrame, frame(transfer, 0, 0, request(0, "Wait", "")...), frame(end, 0, 0), frame(item, 0, 0)),
		"bulk that ends twice":      join([]byte{rpc.ProtocolBulk, 0}, helloFrame, frame(transfer, 0, 0, request(0, "Wait", "")...), frame(end, 0, 0), frame(end, 0, 0)),
		"bulk with an error":        join([]byte{rpc.ProtocolBulk, 0}, helloFrame, frame(transfer, 0, 0, request(0, "Wait", "")...), frame(failure, 0, 0)),
		"bulk with partial args":    join([]byte{rpc.ProtocolBulk, 0}, helloFrame, frame(transfer, 1, 0, request(0, "Wait", "")...), frame(item, 0, 0)),
		"bulk with oversized frame": join([]byte{rpc.ProtocolBulk, 0}, helloFrame, []byte{0xff, 0xf5, transfer, 0}, make([]byte, 70000)),
	}
	wait := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	h := fakeHandler{
		call: func(ctx context.Context, r *rpc.Request) ([]byte, error) {
			if r.Method == "Echo" {
				return nil, nil
			}
			return nil, wait(ctx)
		},
		stream:   func(ctx context.Context, _ *rpc.Request, _ func([]byte) error) error { return wait(ctx) },
		transfer: func(ctx context.Context, _ *rpc.Request, _ io.Reader, _ io.Writer) error { return wait(ctx) },
	}
	withPair(t, h, setup{}, func(p *pair) {
		for name, text := range bad {
			assertWithin(p, 0, func() {
				conn, err := p.network.dial(p.Context(), "server:8300")
				if err != nil {
					p.Fatal(err)
				}
				defer conn.Close()
				go func() { _, _ = conn.Write(text) }()
				_ = conn.SetReadDeadline(time.Now().Add(time.Second))
				if _, err := io.Copy(io.Discard, conn); err != nil && !errors.Is(err, net.ErrClosed) {
					p.Errorf("%s: the connection stays open: %v", name, err)
				}
			})
			p.assertServing()
		}
	})
}

// Frames for canceled or unknown calls are ignored.
func TestServerIgnoresLateFrames(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		conn, err := p.network.dial(p.Context(), "server:8300")
		if err != nil {
			p.Fatal(err)
		}
		defer conn.Close()
		late := join(preamble, helloFrame, frame(cancel, 0, 5), frame(args, 0, 5, 1, 2), frame(credit, 0, 5, 0, 0, 0, 1), frame(pong, 0, 0),
			frame(call, 1, 6, request(0, "Echo", "")...), frame(cancel, 0, 6), frame(args, 0, 6, 1), frame(call, 0, 7, request(0, "Echo", "x")...))
		if _, err := conn.Write(late); err != nil {
			p.Fatal(err)
		}
		want := join(frame(hello, 0, 0, 0, 4, 0, 4), frame(reply, 0, 7, 'x'))
		got := make([]byte, len(want))
		if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, want) {
			p.Errorf("%q, %v", got, err)
		}
	})
}

// Clients that send nothing, or an incomplete handshake or request, are disconnected.
func TestSilentClientsTimeOut(t *testing.T) {
	withPair(t, echoHandler(nil), setup{limits: rpc.Limits{Handshake: 2 * time.Second}, server: rpc.ServerConfig{Handshake: 3 * time.Second}}, func(p *pair) {
		bulk := join([]byte{rpc.ProtocolBulk, 0}, helloFrame)
		for text, limit := range map[string]time.Duration{
			"": 2 * time.Second, "\x02": 2 * time.Second, "\x02\x05abc": 2 * time.Second, "\x02\x00": 3 * time.Second,
			string(join(preamble, helloFrame[:8])): 3 * time.Second, string(bulk): 3 * time.Second,
			string(join(preamble, helloFrame)): time.Minute, string(join(preamble, helloFrame, frame(call, 1, 1, request(0, "Echo", "")...))): time.Minute,
		} {
			conn, err := p.network.dial(p.Context(), "server:8300")
			if err != nil {
				p.Fatal(err)
			}
			if _, err := conn.Write([]byte(text)); err != nil {
				p.Fatal(err)
			}
			assertWithin(p, limit, func() { _, _ = io.Copy(io.Discard, conn) })
			conn.Close()
		}
	})
}

// fakeServer starts a server that writes hello to each connection, and data once release is closed. It returns a pool and the
// server's target.
func fakeServer(t testing.TB, hello, data []byte, release <-chan struct{}) (*rpc.Pool, rpc.Target) {
	n := newNetwork()
	l := n.listen("fake:8300")
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = conn.Write(hello)
				<-release
				_, _ = conn.Write(data)
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	pool := rpc.NewPool(rpc.PoolConfig{
		Log: slog.New(slog.DiscardHandler), Window: 1000, MaxReply: 1 << 20,
		Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) { return n.dial(ctx, t.Address) },
	})
	t.Cleanup(func() {
		pool.Stop()
		l.Close()
	})
	return pool, rpc.Target{Address: "fake:8300"}
}

func TestClientClosesOnInvalidFrames(t *testing.T) {
	message := make([]byte, 1000)
	bad := map[string][]byte{
		"a reply to an unknown call":    frame(reply, 0, 9),
		"a message for an unknown call": frame(item, 0, 9),
		"a message for a call":          frame(item, 0, 1),
		"an end of a call":              frame(end, 0, 1),
		"a reply to a stream":           frame(reply, 0, 2),
		"messages without credit":       join(frame(item, 0, 2, message...), frame(item, 0, 2, message...)),
		"an error without code":         frame(failure, 0, 1),
		"a truncated error":             frame(failure, 0, 2, 200, 'x'),
		"an unknown kind":               frame(99, 0, 1),
		"a call":                        frame(call, 0, 1, request(0, "x", "")...),
		"another hello":                 helloFrame,
		"an oversized frame":            join([]byte{0xff, 0xff, reply, 0}, make([]byte, 70000)),
	}
	for name, text := range bad {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				pool, target := fakeServer(t, helloFrame, text, release)
				assertWithin(t, 0, func() {
					called := make(chan error, 1)
					go func() {
						_, err := pool.Call(t.Context(), target, rpc.Header{}, "Wait", nil)
						called <- err
					}()
					synctest.Wait()
					s, err := pool.Stream(t.Context(), target, rpc.Header{}, "Wait", nil)
					if err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
					close(release)
					assertConnError(t, <-called, true)
					for err == nil {
						_, err = s.Next(t.Context())
					}
					assertConnError(t, err, true)
				})
			})
		})
	}
}

func TestInvalidHello(t *testing.T) {
	for name, text := range map[string][]byte{
		"none": nil, "half": helloFrame[:8], "wrong kind": frame(reply, 0, 1), "truncated": frame(hello, 0, 0, 0, 1), "HTTP": []byte("HTTP/1.1 400 Bad Request\r\n\r\n"),
		"too new": frame(hello, 0, 0, 0, 9, 0, 5), "too old": frame(hello, 0, 0, 0, 3, 0, 1),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool, target := fakeServer(t, text, nil, t.Context().Done())
				assertWithin(t, 3*time.Second, func() {
					_, err := pool.Call(t.Context(), target, rpc.Header{}, "Wait", nil)
					assertConnError(t, err, false)
				})
				assertConnError(t, pool.Transfer(t.Context(), target, rpc.Header{}, "Wait", nil, nil, nil), false)
			})
		})
	}
}

// A newer peer is accepted if it still supports this protocol version.
func TestNewerHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		pool, target := fakeServer(t, frame(hello, 0, 0, 0, 7, 0, 1, 'm', 'o', 'r', 'e'), frame(reply, 0, 1, 'x'), release)
		time.AfterFunc(time.Second, func() { close(release) })
		if got, err := pool.Call(t.Context(), target, rpc.Header{}, "Wait", nil); err != nil || string(got) != "x" {
			t.Errorf("%q, %v", got, err)
		}
	})
}

func TestTransferFailsOnInvalidFrames(t *testing.T) {
	for name, text := range map[string][]byte{
		"a call": frame(call, 0, 0, request(0, "x", "")...), "a reply": frame(reply, 0, 0), "a truncated error": frame(failure, 0, 0, 9),
		"an unknown kind": frame(99, 0, 0), "an oversized frame": {0xff, 0xff, item, 0}, "half a frame": frame(item, 0, 0, 1, 2, 3)[:13],
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool, target := fakeServer(t, helloFrame, text, closedChan())
				assertWithin(t, 10*time.Second, func() {
					assertConnError(t, pool.Transfer(t.Context(), target, rpc.Header{}, "Wait", nil, nil, nil), true)
				})
			})
		})
	}
}

func closedChan() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}
