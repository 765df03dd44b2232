package httpapi

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/internal/view/gzipchunk"
	"lictor/kv"
)

// gzipRequest returns a request that accepts gzip. The remote address "@" means a Unix socket.
func gzipRequest(target, remote string) *http.Request {
	var local net.Addr = &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 8500}
	if remote == "@" {
		local = &net.UnixAddr{}
	}
	r := httptest.NewRequestWithContext(context.WithValue(context.Background(), http.LocalAddrContextKey, local), "GET", target, nil)
	r.RemoteAddr = remote
	r.Header.Set("Accept-Encoding", "gzip")
	return r
}

// decodeBody returns a response's text, and whether it was plain, stored or compressed.
func decodeBody(t *testing.T, w *httptest.ResponseRecorder) (text []byte, form string) {
	t.Helper()
	if w.Header().Get("Content-Encoding") != "gzip" {
		return w.Body.Bytes(), "plain"
	}
	z, err := gzip.NewReader(bytes.NewReader(w.Body.Bytes()))
	if err == nil {
		text, err = io.ReadAll(z)
	}
	if err != nil {
		t.Fatal(err)
	}
	if w.Body.Len() > len(text) {
		return text, "stored"
	}
	return text, "compressed"
}

func TestStoredBlocksAreOnlyForTheSameHost(t *testing.T) {
	for _, c := range []struct {
		remote, header string
		size           int
		want           string
	}{
		{"127.0.0.1:1", "", gzipchunk.Threshold - 1, "plain"},
		{"127.0.0.1:1", "", gzipchunk.Threshold, "stored"},
		{"127.0.0.1:1", "", maxStoredSize - 1, "stored"},
		{"127.0.0.1:1", "", maxStoredSize, "stored"}, // two blocks
		{"127.0.0.1:1", "", maxStoredSize + 1, "compressed"},
		{"[::1]:1", "", 2000, "stored"},
		{"@", "", 2000, "stored"},
		{"192.0.2.1:1", "", 2000, "stored"},
		{"192.0.2.2:1", "", 2000, "compressed"},
		{"127.0.0.1:1", "X-Forwarded-For", 2000, "compressed"},
		{"127.0.0.1:1", "Forwarded", 2000, "compressed"},
		{"@", "Via", 2000, "compressed"},
		{"127.0.0.1:1", "Accept-Encoding", 2000, "plain"},
	} {
		w, r, body := httptest.NewRecorder(), gzipRequest("/", c.remote), bytes.Repeat([]byte("abc"), c.size)[:c.size]
		if c.header != "" {
			r.Header.Set(c.header, "other")
		}
		sendBody(w, r, body)
		if text, form := decodeBody(t, w); form != c.want || !bytes.Equal(text, body) {
			t.Errorf("%+v: got %d bytes, %s", c, len(text), form)
		}
	}
}

func TestKVResultsAreCompressedOnceHot(t *testing.T) {
	log, err := state.NewLocal(1, kv.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"a/1", "a/<2>"} {
		if _, err := log.Apply(t.Context(), &kv.Put{Key: key, Value: make([]byte, 2000)}); err != nil {
			t.Fatal(err)
		}
	}
	server := view.New(view.Config{Log: log})
	client := view.New(view.Config{Source: &remoteSource{Views: server}})
	for _, views := range []*view.Views{server, client} {
		t.Cleanup(views.Stop)
		view.Handle(views, kv.GetQuery, (&kv.Service{}).Get)
		view.HandleList(views, kv.ListQuery, (&kv.Service{}).List())
		s := New(Config{Views: views, Log: slog.New(slog.DiscardHandler)})
		for _, target := range []string{"/v1/kv/a/1", "/v1/kv/a/?recurse"} {
			read := func() ([]byte, string) {
				w := httptest.NewRecorder()
				s.ServeHTTP(w, gzipRequest(target, "127.0.0.1:1"))
				return decodeBody(t, w)
			}
			cold, coldForm := read()
			_, coldSize := views.Size()
			for range 20 {
				read()
			}
			if hot, hotForm := read(); coldForm != "stored" || hotForm != "compressed" || !bytes.Equal(cold, hot) {
				t.Errorf("%s: first %s %s, then %s %s", target, coldForm, cold, hotForm, hot)
			}
			if _, hotSize := views.Size(); hotSize <= coldSize {
				t.Errorf("%s: the cache had %d bytes, and has %d with the encoding", target, coldSize, hotSize)
			}
		}
	}
}

func TestKVEncodingsWithoutGzip(t *testing.T) {
	for name, c := range map[string]struct {
		target         string
		size, uncached int // of the value; reads before the encoding is cached
		server, delta  bool
	}{
		"packed list":    {target: "a?recurse", size: 2000, uncached: 16},
		"index 0":        {target: "a?recurse&index=0", size: 2000, uncached: 16},
		"blocking query": {target: "a?recurse&index=1", size: 2000},
		"large list":     {target: "a?recurse", size: maxStoredSize},
		"after a delta":  {target: "a?recurse", size: 2000, delta: true},
		"on a server":    {target: "a?recurse", size: 2000, server: true},
		"one key":        {target: "a", size: 2000},
	} {
		t.Run(name, func(t *testing.T) {
			log, err := state.NewLocal(10, kv.Tables()...)
			if err != nil {
				t.Fatal(err)
			}
			server := view.New(view.Config{Log: log})
			views := view.New(view.Config{Source: &remoteSource{Views: server}})
			for _, v := range []*view.Views{server, views} {
				t.Cleanup(v.Stop)
				view.Handle(v, kv.GetQuery, (&kv.Service{}).Get)
				view.HandleList(v, kv.ListQuery, (&kv.Service{}).List())
			}
			if c.server {
				views = server
			}
			s := New(Config{Views: views, Log: slog.New(slog.DiscardHandler)})
			put := func(flags uint64) {
				if _, err := log.Apply(t.Context(), &kv.Put{Key: "a", Flags: flags, Value: make([]byte, c.size)}); err != nil {
					t.Fatal(err)
				}
			}
			read := func() (response string, cacheSize int64) {
				w := httptest.NewRecorder()
				s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/"+c.target, nil))
				_, cacheSize = views.Size()
				return fmt.Sprint(w.Code, w.Header(), w.Body), cacheSize
			}
			if put(1); c.delta {
				read()
				read() // the server now keeps this version
				put(2)
			}
			first, size := read()
			for i := 1; i < 20; i++ {
				response, next := read()
				if response != first || len(response) < c.size || (next > size) != (i == c.uncached) {
					t.Fatalf("read %d: the cache went from %d to %d bytes\n got %.400s\nwant %.400s", i, size, next, response, first)
				}
				size = next
			}
		})
	}
}
