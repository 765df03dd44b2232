//go:build e2e && linux

package meshtraffic

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Each of these is both an HTTP path and a gRPC method.
const (
	plainPath   = "/plain/Call"
	retriedPath = "/retried/Call"
	deniedPath  = "/admin/Call"
)

const (
	maxInFlight     = 16
	requestInterval = 10 * time.Millisecond
	// A client gives up once it has waited for minWait and maxOvertakes other requests have succeeded meanwhile.
	// A plain timeout would also expire when the whole machine stalls.
	minWait      = 2 * time.Second
	maxOvertakes = 10
)

var errDenied = errors.New("denied")

// A sender sends one request and returns the response's body, or errDenied.
type sender func(ctx context.Context, path, id string, body []byte) (string, error)

// httpSender uses POST, which Go's client never repeats once it has sent a byte.
func httpSender(t *testing.T, addr string) sender {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxInFlight}}
	t.Cleanup(client.CloseIdleConnections)
	return func(ctx context.Context, path, id string, body []byte) (string, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+path, bytes.NewReader(body))
		if err != nil {
			return "", err
		}
		request.Header.Set(requestIDHeader, id)
		response, err := client.Do(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		switch response.StatusCode {
		case http.StatusOK:
			return string(text), err
		case http.StatusForbidden:
			return "", errDenied
		}
		return "", fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(text))
	}
}

func grpcSender(t *testing.T, addr string) sender {
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(
		grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}, MinConnectTimeout: patience}))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return func(ctx context.Context, path, id string, body []byte) (string, error) {
		var response wrapperspb.StringValue
		err := conn.Invoke(metadata.AppendToOutgoingContext(ctx, requestIDHeader, id), path, wrapperspb.Bytes(body), &response)
		if status.Code(err) == codes.PermissionDenied {
			return "", errDenied
		}
		return response.Value, err
	}
}

// A request is identified by its index in traffic.requests.
type request struct {
	path string
	size int
	done bool
	err  error // nil if the response was the right one, which for deniedPath is a denial
}

// traffic sends random requests until it is stopped, and records their results in the order of their starts.
type traffic struct {
	stop      func() // waits for the requests in flight
	send      sender
	successes atomic.Int64
	patient   atomic.Bool // clients do not give up

	mu       sync.Mutex // guards requests
	requests []request
}

func startTraffic(t *testing.T, send sender, seed uint64) *traffic {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	tr := &traffic{send: send, stop: func() { cancel(); clients.Wait() }}
	t.Cleanup(tr.stop)
	source := rand.NewChaCha8([32]byte{})
	data := make([]byte, 1200<<10) // more than the proxy keeps for a retry
	source.Read(data)
	random := rand.New(rand.NewPCG(seed, 1))
	slots := make(chan struct{}, maxInFlight)
	clients.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(requestInterval) {
			r := request{
				path: []string{plainPath, plainPath, plainPath, retriedPath, deniedPath}[random.IntN(5)],
				size: []int{0, 100, 4 << 10, 70 << 10}[random.IntN(4)],
			}
			if random.IntN(30) == 0 {
				r.size = len(data)
			}
			slots <- struct{}{}
			tr.mu.Lock()
			id := len(tr.requests)
			tr.requests = append(tr.requests, r)
			tr.mu.Unlock()
			clients.Go(func() {
				r.done, r.err = true, tr.call(ctx, r.path, id, data[:r.size])
				tr.mu.Lock()
				tr.requests[id] = r
				tr.mu.Unlock()
				<-slots
			})
		}
	})
	return tr
}

func (tr *traffic) call(ctx context.Context, path string, id int, body []byte) error {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	before := tr.successes.Load()
	timer := time.AfterFunc(minWait, func() {
		for ctx.Err() == nil && (tr.patient.Load() || tr.successes.Load() < before+maxOvertakes) {
			time.Sleep(50 * time.Millisecond)
		}
		giveUp()
	})
	defer timer.Stop()
	response, err := tr.send(ctx, path, fmt.Sprint(id), body)
	switch {
	case path == deniedPath && errors.Is(err, errDenied):
		return nil
	case err != nil:
		return err
	case response != checksum(body):
		return fmt.Errorf("%w: got the checksum %q, want %s", errCorrupt, response, checksum(body))
	}
	tr.successes.Add(1)
	return nil
}

var errCorrupt = errors.New("the body was changed")

// next returns the ID of the next request to start.
func (tr *traffic) next() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.requests)
}

func (tr *traffic) since(first int) []request {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return slices.Clone(tr.requests[first:])
}

// failuresBeforeStreak returns the failures from the request first on, and whether n successes in a row have followed them.
func (tr *traffic) failuresBeforeStreak(first, n int) (failures []error, found bool) {
	streak := 0
	for i, r := range tr.since(first) {
		if !r.done {
			break
		}
		streak++
		if r.err != nil {
			failures = append(failures, fmt.Errorf("request %d, %s with %d bytes: %w", first+i, r.path, r.size, r.err))
			streak = 0
		}
		if streak == n {
			return failures, true
		}
	}
	return failures, false
}
