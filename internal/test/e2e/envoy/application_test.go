//go:build e2e && linux

package envoy

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"

	"lictor/internal/test/kit/meshapp"
)

// An application echoes what it receives. It returns a request header X-Name as Seen-X-Name.
type application struct {
	port   int
	served atomic.Int64 // HTTP requests, unary gRPC calls or TCP connections that sent data
}

// startApplication serves a protocol of service-defaults until the test ends. With "http", it also accepts WebSockets.
func startApplication(t *testing.T, protocol string) *application {
	a := new(application)
	switch protocol {
	case "grpc":
		a.port = meshapp.StartGRPC(t, grpc.UnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			a.served.Add(1)
			return next(ctx, r)
		}))
	case "tcp":
		go a.serveTCP(a.listen(t))
	default:
		server := &http.Server{Handler: a}
		t.Cleanup(func() { server.Close() })
		go server.Serve(a.listen(t))
	}
	return a
}

func (a *application) listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	a.port = l.Addr().(*net.TCPAddr).Port
	return l
}

func (a *application) serveTCP(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() { // returns when the proxy exits
			defer conn.Close()
			reader := bufio.NewReader(conn)
			if _, err := reader.Peek(1); err == nil { // Envoy also connects for each TCP check of the sidecar
				a.served.Add(1)
				io.Copy(conn, reader)
			}
		}()
	}
}

func (a *application) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "" {
		websocket.Handler(func(conn *websocket.Conn) { io.Copy(conn, conn) }).ServeHTTP(w, r)
		return
	}
	a.served.Add(1)
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for name, values := range r.Header {
		if strings.HasPrefix(name, "X-") {
			w.Header()["Seen-"+name] = values
		}
	}
	w.Write(body)
}

// serves waits until the application has served more requests.
func (a *application) serves(t *testing.T) {
	t.Helper()
	want := a.served.Load() + 3
	eventually(t, "an instance gets requests", func() error { return atLeast(a.served.Load(), want) })
}
