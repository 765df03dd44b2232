//go:build e2e && linux

package meshtraffic

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/internal/test/kit/proccluster"
)

const (
	applicationCommand = "application" // the first argument that makes the test binary an application
	requestIDHeader    = "x-test-request"
)

// An application runs in a process of its own, so that a test can kill and freeze it. It logs each request's ID before it reads
// the body, and responds with the body's checksum. After SIGUSR1 it still logs requests, but never responds.
type application struct {
	*proccluster.Process
	addr string
}

func startApplication(t *testing.T, name, protocol string, port int) application {
	self, err := os.Executable()
	must(t, err)
	a := application{proccluster.StartProcess(t, name, command(self, applicationCommand, protocol, loopback(port))), loopback(port)}
	must(t, a.WaitListening(a.addr))
	return a
}

// received returns the IDs of the requests that reached any run of the application.
func (a application) received() (ids []string) {
	for line := range strings.Lines(a.Log()) {
		if id, ok := strings.CutPrefix(line, "received "); ok && strings.HasSuffix(id, "\n") {
			ids = append(ids, strings.TrimSpace(id))
		}
	}
	return ids
}

// held returns the number of requests that the current run has received since SIGUSR1.
func (a application) held() int { return strings.Count(a.LatestLog(), "holding\n") }

func checksum(body []byte) string { return fmt.Sprint(crc32.ChecksumIEEE(body)) }

func runApplication(protocol, addr string) error {
	hung, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	receive := func(ctx context.Context, id string) {
		fmt.Println("received", id)
		time.Sleep(20 * time.Millisecond) // so that faults meet requests in flight
		if hung.Err() != nil {
			fmt.Println("holding")
			<-ctx.Done()
		}
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	if protocol == "grpc" {
		return grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			receive(stream.Context(), strings.Join(metadata.ValueFromIncomingContext(stream.Context(), requestIDHeader), ","))
			var body wrapperspb.BytesValue
			if err := stream.RecvMsg(&body); err != nil {
				return err
			}
			return stream.SendMsg(wrapperspb.String(checksum(body.Value)))
		})).Serve(l)
	}
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		receive(r.Context(), r.Header.Get(requestIDHeader))
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		io.WriteString(w, checksum(body))
	}))
}
