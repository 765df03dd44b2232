package listener

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

type countingListener struct {
	net.Listener
	writes *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return countingConn{conn, l.writes}, err
}

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestWriteBodyJoinsTLSRecords(t *testing.T) {
	content := make([]byte, 256<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	issuer := httptest.NewUnstartedServer(nil) // provides a certificate and a client that trusts it
	issuer.EnableHTTP2 = true
	issuer.StartTLS()
	defer issuer.Close()
	client := issuer.Client()
	client.Timeout = time.Minute
	for _, protocol := range []string{"http/1.1", "h2"} {
		t.Run(protocol, func(t *testing.T) {
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				size, _ := strconv.Atoi(r.URL.RawQuery)
				w.Header().Set("Content-Length", r.URL.RawQuery)
				_ = WriteBody(w, r, content[:size]) // the client checks the outcome
			}))
			var writes atomic.Int64
			log, config := slog.New(slog.DiscardHandler), &tls.Config{Certificates: issuer.TLS.Certificates, NextProtos: []string{protocol}}
			server.Listener = TLS(countingListener{server.Listener, &writes}, NewConnLimiter(0, log), config, time.Minute, log)
			server.Config.ConnContext = ConnContext
			server.Start()
			defer server.Close()
			defer client.CloseIdleConnections()
			read := func(send func(string) (*http.Response, error), size int, want []byte) {
				response, err := send(fmt.Sprint("https://", server.Listener.Addr(), "?", size))
				if err != nil {
					t.Fatal(err)
				}
				body, err := io.ReadAll(response.Body)
				if response.Body.Close(); err != nil || !bytes.Equal(body, want) {
					t.Fatalf("%d bytes: got %d, error %v", size, len(body), err)
				}
			}
			for _, size := range []int{0, httpBufferSize, httpBufferSize + 1, 2 * httpBufferSize, 20 << 10, maxHeldRecords, len(content)} {
				read(client.Head, size, nil)
				read(client.Get, size, content[:size])
			}
			writes.Store(0)
			if read(client.Get, 30_000, content[:30_000]); protocol != "h2" && writes.Load() != 1 {
				t.Errorf("the response took %d writes, want 1", writes.Load())
			}
		})
	}
}
