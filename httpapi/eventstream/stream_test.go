package eventstream

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/view/rowset"
	"lictor/kv"
)

// A fixture is one selector and a client that mirrors its rows over an unbuffered connection.
type fixture struct {
	*testing.T
	history *History
	request Request
	rows    *rowset.Set
	deliver func(Version)

	want, got map[string]string
	in        *bufio.Reader
	cancel    context.CancelCauseFunc
	ended     chan error
}

func run(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, history: new(History), rows: rowset.Empty(new(rowset.Format)), deliver: func(Version) {},
			want: map[string]string{}, got: map[string]string{}}
		f.request.Status = func(error) int { return http.StatusForbidden }
		f.request.Selectors = []Selector{{Name: "prefix=\n\nid: x", Subscribe: func(ctx context.Context, deliver func(Version)) error {
			f.deliver = deliver
			deliver(Version{Rows: f.rows})
			<-ctx.Done()
			return ctx.Err()
		}}}
		defer f.disconnect()
		test(f)
	})
}

type pipeResponse struct{ net.Conn }

func (pipeResponse) Header() http.Header { return http.Header{} }
func (pipeResponse) WriteHeader(int)     {}
func (pipeResponse) Flush()              {}

func (f *fixture) connect() {
	f.disconnect()
	ctx, cancel := context.WithCancelCause(f.Context())
	server, client := net.Pipe()
	f.in, f.cancel, f.ended = bufio.NewReader(client), cancel, make(chan error, 1)
	s, err := Open(ctx, f.history, f.request)
	if err != nil {
		f.Fatal(err)
	}
	go func() {
		defer close(f.ended)
		defer server.Close()
		defer s.Close()
		f.ended <- s.Serve(pipeResponse{server})
	}()
	synctest.Wait()
}

func (f *fixture) disconnect() {
	if f.cancel != nil {
		f.cancel(nil)
		for range f.ended {
		}
	}
}

// set writes a value to keys in one change. An empty value deletes them.
func (f *fixture) set(value string, keys ...string) {
	for _, key := range keys {
		edit := rowset.Edit{Range: rowset.Exact(key)}
		if delete(f.want, key); value != "" {
			f.want[key], edit.Rows = value, []*rowset.Row{{Key: key, Value: &kv.Entry{Key: key, Value: []byte(value)}}}
		}
		f.rows = f.rows.Update(edit)
	}
	f.deliver(Version{Rows: f.rows})
	synctest.Wait()
}

// read applies one event and returns its name.
func (f *fixture) read() (name string) {
	f.Helper()
	var data struct {
		Key   string
		Value kv.Entry
	}
	for {
		line, err := f.in.ReadString('\n')
		if line == "\n" {
			break
		}
		switch field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); {
		case field == "event":
			name = value
		case field == "id":
			f.request.LastEventID = value
		case field != "data" || json.Unmarshal([]byte(value), &data) != nil:
			f.Fatalf("invalid line %.100q: %v", line, err)
		}
	}
	switch name {
	case "reset":
		clear(f.got)
	case "put":
		f.got[data.Key] = string(data.Value.Value)
	case "delete":
		delete(f.got, data.Key)
	}
	return name
}

func (f *fixture) expect(names string) {
	f.Helper()
	for i, want := range strings.Fields(names) {
		if got := f.read(); got != want {
			f.Fatalf("event %d of %q is %q", i, names, got)
		}
	}
}

func (f *fixture) expectInSync() {
	f.Helper()
	if !maps.Equal(f.got, f.want) {
		f.Fatalf("client has %.20q, want %.20q", f.got, f.want)
	}
}

func TestResume(t *testing.T) {
	const snapshot = "reset put put put synced"
	for name, c := range map[string]struct {
		prepare func(*fixture)
		want    string
	}{
		"missed change":    {func(*fixture) {}, "put synced"},
		"unread batches":   {func(f *fixture) { f.set("x", "a"); f.set("", "b") }, "put delete put synced"},
		"end of batch":     {func(f *fixture) { f.set("x", "a", "b"); f.expect("put put") }, "put synced"},
		"middle of batch":  {func(f *fixture) { f.set("x", "a", "b"); f.expect("put") }, snapshot},
		"long idle":        {func(f *fixture) { f.expect(strings.Repeat("heartbeat ", 60)) }, "put synced"},
		"expired":          {func(f *fixture) { f.disconnect(); time.Sleep(retention + time.Second) }, snapshot},
		"other agent":      {func(f *fixture) { f.history = new(History) }, snapshot},
		"other, unchanged": {func(f *fixture) { f.set("2", "c"); f.expect("put"); f.history = new(History) }, "synced"},
		"other token":      {func(f *fixture) { f.request.Token = "other" }, snapshot},
		"other datacenter": {func(f *fixture) { f.request.Scope = "dc2" }, snapshot},
		"other selector":   {func(f *fixture) { f.disconnect(); f.request.Selectors[0].Name = "other" }, snapshot},
		"invalid ID":       {func(f *fixture) { f.request.LastEventID = "17" }, snapshot},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(f *fixture) {
				f.set("1", "a", "b")
				f.connect()
				f.expect("put put synced")
				c.prepare(f)
				f.disconnect()
				f.set("2", "c")
				f.connect()
				f.expect(c.want)
				f.expectInSync()
			})
		})
	}
}

func TestClientConvergesAfterRandomDisconnects(t *testing.T) {
	keys := []string{"a", "b", "c\n\nevent: reset\ndata: {}\n\n", "d\rid: 1", "e\x00\u2028"}
	run(t, func(f *fixture) {
		random := rand.New(rand.NewPCG(1, 2))
		f.connect()
		for range 3000 {
			switch random.IntN(8) {
			case 0:
				f.connect()
			case 1:
				for f.connect(); f.read() != "synced"; {
				}
				f.expectInSync()
			case 2, 3, 4:
				f.set(strings.Repeat("v", random.IntN(3)), keys[random.IntN(5)], keys[random.IntN(5)])
			default:
				f.read()
			}
		}
	})
}

func TestSlowReader(t *testing.T) {
	run(t, func(f *fixture) {
		f.connect()
		f.expect("synced")
		for i := range 1000 {
			f.set(fmt.Sprint(i), "a")
		}
		f.expect("put put heartbeat") // the blocked write, then all other changes as one
		f.expectInSync()

		f.set(strings.Repeat("x", bufferSize), "a", "b", "c")
		f.expect("put")
		start := time.Now()
		if err := <-f.ended; !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != writeTimeout {
			f.Fatalf("stalled stream ended after %s with %v", time.Since(start), err)
		}
		f.connect()
		f.expect("reset put put put synced")
		f.expectInSync()
	})
}

func TestCancelInterruptsSnapshot(t *testing.T) {
	run(t, func(f *fixture) {
		f.set(strings.Repeat("x", bufferSize), "a", "b", "c")
		f.connect()
		f.cancel(errors.New("token revoked"))
		f.expect("put error")

		f.connect()
		start := time.Now()
		if f.disconnect(); time.Since(start) != closeTimeout {
			f.Errorf("a blocked write delayed the end by %s", time.Since(start))
		}
	})
}

func TestHistoryLimits(t *testing.T) {
	run(t, func(f *fixture) {
		h := f.history
		check := func(want int) {
			f.Helper()
			h.mu.Lock()
			defer h.mu.Unlock()
			if bytes := h.usage.Bytes(); len(h.byKey) != want || bytes > maxHistoryBytes || want == 0 && bytes != 0 {
				f.Errorf("%d checkpoints of %d bytes, want %d checkpoints", len(h.byKey), bytes, want)
			}
		}
		at := func(i int) position { return position{id: fmt.Sprint(i), versions: []Version{{Rows: f.rows}}} }
		f.set(strings.Repeat("x", 5<<20), "a")
		busy := newTrail(h, "")
		for i := range 100 {
			busy.record(at(i))
		}
		check(trailLength)
		for i := range maxCheckpoints + 1 {
			other := newTrail(h, "other")
			other.record(at(i))
		}
		check(maxCheckpoints) // shared rows count once
		for i := range 8 {
			f.set(strings.Repeat("y", 5<<20+i), "a")
			busy.record(at(i))
		}
		check(6)
		time.Sleep(retention + time.Second)
		check(0)
	})
}
