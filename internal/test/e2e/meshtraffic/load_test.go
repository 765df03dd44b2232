//go:build e2e && linux

package meshtraffic

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A backend is an application that counts its requests.
//
// It delays each response to /paced by its delay, which sets the rate of a load. It responds to /held once release is closed.
type backend struct {
	port       int
	delay      atomic.Int64 // a time.Duration
	held       atomic.Int64 // requests that have arrived at /held
	release    chan struct{}
	clientCert atomic.Value // the last X-Forwarded-Client-Cert

	mu     sync.Mutex     // guards counts
	counts map[string]int // by X-Step header
}

// startBackend serves HTTP/1.1, and unless the protocol is http, also HTTP/2 without TLS.
func startBackend(t *testing.T, protocol string) *backend {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	b := &backend{port: l.Addr().(*net.TCPAddr).Port, release: make(chan struct{}), counts: map[string]int{}}
	b.delay.Store(int64(15 * time.Millisecond))
	server := &http.Server{Handler: b, Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(protocol != "http")
	t.Cleanup(func() { server.Close() })
	go server.Serve(l)
	return b
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.clientCert.Store(r.Header.Get("X-Forwarded-Client-Cert"))
	b.mu.Lock()
	b.counts[r.Header.Get("X-Step")]++
	b.mu.Unlock()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	switch r.URL.Path {
	case "/paced":
		time.Sleep(time.Duration(b.delay.Load()))
	case "/held":
		b.held.Add(1)
		select {
		case <-b.release:
		case <-r.Context().Done():
		}
	}
	w.Write(append(body, "ok"...))
}

func (b *backend) count(step string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[step]
}

// serves waits for n more requests.
func (b *backend) serves(t *testing.T, n int) {
	t.Helper()
	want := b.count("") + n
	eventually(t, "an instance gets requests", func() error { return atLeast(b.count(""), want) })
}

func atLeast(got, want int) error {
	if got < want {
		return fmt.Errorf("%d of %d", got, want)
	}
	return nil
}

// h2loadModes has the flags for each HTTP version. Both keep four requests in flight.
func h2loadModes() map[string][]string {
	return map[string][]string{"HTTP/1.1": {"--h1", "-c4"}, "HTTP/2": {"-c2", "-m2"}}
}

// h2load sends n requests, and fails unless all get a status of the class, such as "2xx".
func h2load(url string, n int, class string, flags ...string) error {
	output, err := command("h2load", append([]string{fmt.Sprint("-n", n), url}, flags...)...).Run()
	if err != nil {
		return err
	}
	complete := strings.Contains(output, fmt.Sprintf(" %d done,", n)) && strings.Contains(output, " 0 errored, 0 timeout")
	if !complete || !strings.Contains(output, fmt.Sprintf(" %d %s", n, class)) {
		return fmt.Errorf("h2load %v %s: want %d responses with status %s:\n%s", flags, url, n, class, output)
	}
	return nil
}

// startLoad sends requests until the returned function is called or the test ends. Any failed request fails the test.
// The clients are runs of h2load with each HTTP version, and one connection that stays open throughout.
func startLoad(t *testing.T, addr string, backends ...*backend) (stop func()) {
	reachable(t, addr)
	var stopped atomic.Bool
	var clients sync.WaitGroup
	repeat := func(send func() error) {
		clients.Go(func() {
			for !stopped.Load() {
				err := send()
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	reader := bufio.NewReader(conn)
	repeat(func() error { return keepAliveRequest(conn, reader) })
	for _, flags := range h2loadModes() {
		repeat(func() error { return h2load("http://"+addr+"/paced", 600, "2xx", flags...) })
	}
	stop = func() {
		stopped.Store(true)
		for _, b := range backends {
			b.delay.Store(0)
		}
		clients.Wait()
		conn.Close()
	}
	t.Cleanup(stop)
	return stop
}

func keepAliveRequest(conn net.Conn, reader *bufio.Reader) error {
	conn.SetDeadline(time.Now().Add(patience))
	_, err := io.WriteString(conn, "GET /paced HTTP/1.1\r\nHost: api\r\n\r\n")
	if err != nil {
		return err
	}
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		return fmt.Errorf("keep-alive connection: %w", err)
	}
	body, err := io.ReadAll(response.Body)
	if err == nil && string(body) != "ok" {
		return fmt.Errorf("keep-alive connection: %s: %s", response.Status, body)
	}
	return err
}

// checkRequests sends small and large requests with both HTTP versions.
func checkRequests(t *testing.T, addr string) {
	t.Helper()
	reachable(t, addr)
	body := writeFile(t, "body", strings.Repeat("x", 300<<10))
	for _, flags := range h2loadModes() {
		must(t, h2load("http://"+addr+"/", 200, "2xx", flags...))
		must(t, h2load("http://"+addr+"/", 12, "2xx", append(flags, "-d", body)...))
	}
}

// checkDenial expects the permissions denyAdmin.
func checkDenial(t *testing.T, addr string) {
	t.Helper()
	must(t, expectStatus(addr, "/admin", http.StatusForbidden))
	for _, flags := range h2loadModes() {
		must(t, h2load("http://"+addr+"/admin", 20, "4xx", flags...))
	}
}
