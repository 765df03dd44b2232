package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
)

// tlsListener runs handshakes concurrently and with a timeout, so that a slow client cannot block Accept.
type tlsListener struct {
	net.Listener
	limiter   *ConnLimiter
	config    *tls.Config
	http1     *tls.Config // for connections beyond the limit
	timeout   time.Duration
	log       *slog.Logger
	rejecting chan struct{} // semaphore of size maxRejecting
	ready     chan net.Conn
	failed    chan error
	closed    chan struct{}
	once      sync.Once
	running   sync.WaitGroup
}

// maxRejecting limits concurrent handshakes that only deliver a 429 response.
const maxRejecting = 16

// TLS wraps l in a listener that applies the connection limit and returns connections after their handshake.
func TLS(l net.Listener, c *ConnLimiter, config *tls.Config, timeout time.Duration, log *slog.Logger) net.Listener {
	if timeout <= 0 {
		timeout = HeaderTimeout
	}
	s := &tlsListener{Listener: l, limiter: c, config: config, http1: withoutHTTP2(config), timeout: timeout, log: log,
		rejecting: make(chan struct{}, maxRejecting), ready: make(chan net.Conn), failed: make(chan error), closed: make(chan struct{})}
	s.running.Go(s.acceptLoop)
	return s
}

// withoutHTTP2 returns a copy of config that offers only HTTP/1.1.
func withoutHTTP2(config *tls.Config) *tls.Config {
	http1 := config.Clone()
	http1.NextProtos = []string{"http/1.1"}
	if config.GetConfigForClient != nil {
		http1.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			current, err := config.GetConfigForClient(hello)
			if current == nil {
				return nil, err
			}
			return withoutHTTP2(current), err
		}
	}
	return http1
}

// acceptLoop accepts connections until the listener fails or is closed.
func (s *tlsListener) acceptLoop() {
	for {
		conn, err := s.Listener.Accept()
		if err != nil {
			select {
			case s.failed <- err:
				var netErr interface{ Temporary() bool }
				if errors.As(err, &netErr) && netErr.Temporary() {
					continue
				}
			case <-s.closed:
			}
			return
		}
		s.running.Go(func() { s.handshake(conn) })
	}
}

// handshake passes the connection to Accept after a successful handshake, or closes it.
func (s *tlsListener) handshake(conn net.Conn) {
	tracked, config := s.limiter.acquire(conn), s.config
	admitted := tracked != nil
	if !admitted || tracked.oneRequest {
		config = s.http1
	}
	if !admitted {
		select {
		case s.rejecting <- struct{}{}:
			defer func() { <-s.rejecting }()
		default:
			conn.Close()
			return
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		select {
		case <-s.closed:
			cancel()
		case <-stop:
		}
	}()
	tlsConn := tls.Server(conn, config)
	err := tlsConn.HandshakeContext(ctx)
	switch {
	case err != nil:
		s.log.Debug("TLS handshake failed, closing connection", "from", conn.RemoteAddr(), "error", err)
		if refusal := tlsconfig.ExplainRefusal(err); refusal != nil {
			s.limiter.problems.Refuse(problem.HTTPSRefused, hostOf(conn), refusal)
		}
		rejectPlaintext(err)
	case !admitted:
		tlsConn.SetWriteDeadline(time.Now().Add(time.Second))
		tlsConn.Write(tooManyResponse())
		tlsConn.Close()
	default:
		select {
		case s.ready <- tlsConn:
			return
		case <-s.closed:
		}
	}
	if admitted {
		s.limiter.release(conn)
	}
	conn.Close()
}

// rejectPlaintext responds to a plain HTTP request on the HTTPS port.
func rejectPlaintext(err error) {
	var record tls.RecordHeaderError
	if !errors.As(err, &record) || record.Conn == nil {
		return
	}
	switch string(record.RecordHeader[:]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "OPTIO", "DELET":
		record.Conn.SetWriteDeadline(time.Now().Add(time.Second))
		io.WriteString(record.Conn, "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
	}
}

// Accept waits for a connection whose handshake is done.
func (s *tlsListener) Accept() (net.Conn, error) {
	select {
	case conn := <-s.ready:
		return conn, nil
	case err := <-s.failed:
		return nil, err
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close closes the listener and aborts pending handshakes.
func (s *tlsListener) Close() error {
	var err error
	s.once.Do(func() {
		close(s.closed)
		err = s.Listener.Close()
	})
	s.running.Wait()
	return err
}

// HeaderTimeout limits reading a request header. It is also the default handshake timeout.
const HeaderTimeout = 10 * time.Second
