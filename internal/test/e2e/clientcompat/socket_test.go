//go:build e2e && linux

package clientcompat

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A socket carries one HTTP request. Unlike http.Client, it leaves the pace and the closing of each direction to the test.
type socket struct{ *net.TCPConn }

// send connects, and sends the header of a request whose body has this length. The caller closes the socket.
func send(a *proccluster.Agent, method, path string, length int) (socket, error) {
	conn, err := net.DialTimeout("tcp", a.Addr("http"), proccluster.Timeout)
	if err != nil {
		return socket{}, err
	}
	s := socket{conn.(*net.TCPConn)}
	// With a fixed buffer, the kernel cannot accept a whole download on behalf of a slow reader.
	if err = cmp.Or(s.SetReadBuffer(128<<10), s.SetDeadline(time.Now().Add(proccluster.Timeout))); err == nil {
		_, err = fmt.Fprintf(s, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", method, path, a.Addr("http"), length)
	}
	if err != nil {
		s.Close()
	}
	return s, err
}

// awaitHeader returns the unread body of a response with status 200.
func (s socket) awaitHeader() (io.Reader, error) {
	response, err := http.ReadResponse(bufio.NewReader(s), nil)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body) // the status is the error
		return nil, fmt.Errorf("status %d: %.200s", response.StatusCode, text)
	}
	return response.Body, nil
}

// awaitHeaderWithin is awaitHeader with its own timeout, after which the body gets the default one.
func (s socket) awaitHeaderWithin(timeout time.Duration) (io.Reader, error) {
	if err := s.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	body, err := s.awaitHeader()
	return body, cmp.Or(err, s.SetDeadline(time.Now().Add(proccluster.Timeout)))
}

// receive returns the body of a response with status 200.
func (s socket) receive() (string, error) {
	body, err := s.awaitHeader()
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(body)
	return string(text), err
}

// A burst is a number of identical reads that overlap, because the server is frozen while they are sent.
type burst struct {
	path      string
	reads     int
	halfClose bool
	check     func(body string) error
}

func (b burst) run(server, a *proccluster.Agent) error {
	if err := server.Freeze(); err != nil {
		return err
	}
	results := make(chan error, b.reads)
	for range b.reads {
		go func() { results <- b.read(a) }()
		time.Sleep(20 * time.Millisecond) // so that a client agent does not coalesce them
	}
	err := server.Thaw()
	for range b.reads {
		err = cmp.Or(err, <-results)
	}
	return err
}

func (b burst) read(a *proccluster.Agent) error {
	body, err := exchange(a, request{method: "GET", path: b.path, halfClose: b.halfClose})
	if err != nil {
		return err
	}
	return b.check(body)
}

type request struct {
	method, path, body string
	halfClose          bool // shut down the sending direction after the request, as nc -N does
}

// exchange sends a request on a new connection, and returns the body of a response with status 200.
func exchange(a *proccluster.Agent, r request) (string, error) {
	s, err := send(a, r.method, r.path, len(r.body))
	if err != nil {
		return "", err
	}
	defer s.Close()
	if _, err = io.WriteString(s, r.body); err == nil && r.halfClose {
		err = s.CloseWrite()
	}
	if err != nil {
		return "", err
	}
	return s.receive()
}
