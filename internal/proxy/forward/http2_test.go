package forward

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// rawHTTP2Service answers each request with header blocks, written as "name=value name=value", and a body unless it is empty.
func rawHTTP2Service(t *testing.T, body string, blocks ...string) string {
	return listen(t, func(conn net.Conn) {
		defer conn.Close()
		io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		framer := http2.NewFramer(conn, conn)
		framer.WriteSettings()
		for frame, err := framer.ReadFrame(); err == nil; frame, err = framer.ReadFrame() {
			request, ok := frame.(*http2.HeadersFrame)
			if !ok {
				continue
			}
			for i, block := range blocks {
				var encoded bytes.Buffer
				encoder := hpack.NewEncoder(&encoded)
				for field := range strings.FieldsSeq(block) {
					name, value, _ := strings.Cut(field, "=")
					encoder.WriteField(hpack.HeaderField{Name: name, Value: value, Sensitive: true})
				}
				end := body == "" && i == len(blocks)-1
				framer.WriteHeaders(http2.HeadersFrameParam{StreamID: request.StreamID, BlockFragment: encoded.Bytes(), EndHeaders: true, EndStream: end})
			}
			if body != "" {
				framer.WriteData(request.StreamID, true, []byte(body))
			}
		}
	})
}

func TestLengthOfResponseWithoutBody(t *testing.T) {
	for _, status := range []string{"204", "304"} {
		c := newTestProxy(t, Route{Protocol: "http2"}, rawHTTP2Service(t, "", ":status="+status+" content-length=5")).connect(t)
		for range 2 {
			c.send("GET / HTTP/1.1\nHost: h\n\n")
			if head := c.head(); !strings.HasPrefix(head, "HTTP/1.1 "+status) {
				t.Errorf("status %s: got %q", status, head)
			}
		}
	}
}

func TestInvalidHTTP2Status(t *testing.T) {
	for _, blocks := range [][]string{{":status=99"}, {":status=1000"}, {":status=101", ":status=200"}} {
		c := newTestProxy(t, Route{Protocol: "http2"}, rawHTTP2Service(t, "", blocks...)).connect(t)
		c.send("GET / HTTP/1.1\nHost: h\n\n")
		if head := c.head(); !strings.HasPrefix(head, "HTTP/1.1 502 ") {
			t.Errorf("%s: got %q", blocks, head)
		}
	}
}

func TestUncheckedLengthIsNotForwarded(t *testing.T) {
	for _, lengths := range []string{"content-length=5 content-length=2", "content-length=+2"} {
		c := newTestProxy(t, Route{Protocol: "http2"}, rawHTTP2Service(t, "hello", ":status=200 "+lengths)).connect(t)
		c.send("GET / HTTP/1.1\nHost: h\n\n")
		expect(t, lengths, c.head(), "HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n")
	}
}

// stall sends a request from a client that reads nothing and has no socket buffer.
func (p *testProxy) stall(t *testing.T, path string) {
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	p.Server.Serve(server, p)
	newRawConn(client).send("GET " + path + " HTTP/1.1\nHost: h\n\n")
}

func TestEarlyHintsForStalledClientBlockNoOther(t *testing.T) {
	hinted := make(chan bool, 1)
	p := newTestProxy(t, Route{Protocol: "http2"}, service(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hints" {
			w.Header().Set("Link", "</style.css>") // with a header, WriteHeader waits until the frame is written
			w.WriteHeader(http.StatusEarlyHints)
			hinted <- true
		}
	}))
	p.stall(t, "/hints")
	receive(t, hinted)
	res, _ := fetch(t, newClient(t, false), p.request("GET", "/", nil))
	expect(t, "status", res.StatusCode, 200)
}

func TestStalledDownloadsBlockNoOther(t *testing.T) {
	const downloads = 70
	window, started := make([]byte, http2Settings.MaxReceiveBufferPerStream), make(chan bool, downloads+1)
	p := newTestProxy(t, Route{Protocol: "http2"}, service(t, func(w http.ResponseWriter, _ *http.Request) {
		started <- true
		w.Write(window)
	}))
	for range downloads {
		p.stall(t, "/")
		receive(t, started)
	}
	_, got := fetch(t, newClient(t, false), p.request("GET", "/", nil))
	expect(t, "bytes received", len(got), len(window))
}

func TestUploadSurvivesDrain(t *testing.T) {
	window := http2Settings.MaxReceiveBufferPerStream
	var gone atomic.Bool
	draining := listen(t, func(conn net.Conn) {
		defer conn.Close()
		if gone.Swap(true) {
			return
		}
		io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		framer := http2.NewFramer(conn, conn)
		framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: uint32(window)})
		framer.WriteWindowUpdate(0, uint32(window))
		received := 0
		for frame, err := framer.ReadFrame(); err == nil; frame, err = framer.ReadFrame() {
			if data, ok := frame.(*http2.DataFrame); ok {
				received += len(data.Data())
			}
			if received == window { // the most that can be in flight when GOAWAY arrives
				framer.WriteGoAway(0, http2.ErrCodeNo, nil)
			}
		}
	})
	p := newTestProxy(t, Route{Protocol: "http2"}, draining, service(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, must(io.Copy(io.Discard, r.Body)))
	}))
	_, got := fetch(t, newClient(t, false), p.request("POST", "/", bytes.NewReader(make([]byte, 2*window))))
	expect(t, "bytes received", got, fmt.Sprint(2*window))
}
