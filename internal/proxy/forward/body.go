package forward

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
)

// A request can be sent again only while its whole body is kept.
const (
	keptForResend = 64 << 10 // for HTTP/1.1, until the request is known to be delivered
	keptForRetry  = 1 << 20  // on a route with retries, and for HTTP/2, whose servers may leave a request unprocessed
	maxKeptBytes  = 64 << 20 // of all requests
)

var errAttemptEnded = errors.New("the attempt has ended")

type copyBuffer [32 << 10]byte

var copyBuffers = sync.Pool{New: func() any { return new(copyBuffer) }}

// A bodyStream passes a request body to one attempt after another. A goroutine of its own reads from the client, so
// that an attempt can end while the client sends nothing.
type bodyStream struct {
	request         *http.Request
	declared        http.Header // the names of the trailers
	length          int64       // -1 if unknown
	expectsContinue bool
	allKept         *atomic.Int64

	mu       sync.Mutex
	changed  sync.Cond
	data     []byte // the body from its start if kept is true, and else the latest part
	kept     bool
	held     bool // the attempt gets no more than can be kept, until it confirms delivery
	limit    int  // for keeping
	counted  int  // bytes in allKept
	received int64
	err      error // io.EOF after the whole body
	trailer  http.Header
	current  *bodyReader
	closed   bool
}

func newBodyStream(r *http.Request, expectsContinue bool, allKept *atomic.Int64) *bodyStream {
	s := &bodyStream{request: r, declared: r.Trailer.Clone(), length: r.ContentLength, expectsContinue: expectsContinue, allKept: allKept, kept: true}
	s.changed.L = &s.mu
	removeClientCert(s.declared)
	if len(s.declared) > 0 {
		s.length = -1 // HTTP/1.1 has trailers only with chunked encoding
	}
	return s
}

// readFromClient runs until the body ends or the stream is closed.
func (s *bodyStream) readFromClient(x *Exchange) {
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	for {
		n, err := s.request.Body.Read(buffer[:])
		x.timers.active()
		switch {
		case errors.Is(err, io.EOF):
			x.timers.requestRead()
		case err != nil:
			x.Abort(x.bodyError(err))
		}
		if !s.add(buffer[:n], err) {
			return
		}
	}
}

// add offers the next part of the body, and waits until the attempt has read it. It reports whether more is wanted.
func (s *bodyStream) add(part []byte, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if s.kept && len(part) > 0 {
		s.counted += len(part)
		if s.allKept.Add(int64(len(part))) > maxKeptBytes || s.counted > s.limit {
			s.limit = 0 // an attempt that has not read from the start yet can still do so
		}
	}
	s.data, s.err = append(s.data, part...), err
	s.received += int64(len(part))
	if errors.Is(err, io.EOF) {
		s.trailer = s.request.Trailer.Clone()
		removeClientCert(s.trailer)
	}
	s.changed.Broadcast()
	for !s.closed && (s.current == nil || s.current.offset < len(s.data) || (s.held && s.limit == 0)) {
		s.changed.Wait()
	}
	if !s.closed && s.limit == 0 && len(s.data) > 0 {
		s.discard()
	}
	return err == nil && !s.closed
}

// discard frees data that has been read. Afterwards the body cannot be sent again.
func (s *bodyStream) discard() {
	if s.kept {
		s.data = nil
	}
	s.data, s.kept = s.data[:0], false
	s.allKept.Add(int64(-s.counted))
	s.counted = 0
	if s.current != nil {
		s.current.offset = 0
	}
}

// rewind ends the current attempt if another one can read the body from its start, and reports whether that is so.
func (s *bodyStream) rewind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kept {
		s.current = nil
		s.changed.Broadcast()
	}
	return s.kept
}

// stopKeeping is called once no attempt can follow.
func (s *bodyStream) stopKeeping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit, s.held = 0, false
	if s.current != nil && s.current.offset == len(s.data) {
		s.discard()
	}
	s.changed.Broadcast()
}

// confirm is called when the request has reached an application.
func (s *bodyStream) confirm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = false
	s.changed.Broadcast()
}

// complete reports whether the client has sent the whole body.
func (s *bodyStream) complete() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Is(s.err, io.EOF)
}

// bytesReceived returns how much of the body has been read from the client.
func (s *bodyStream) bytesReceived() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received
}

// close ends the stream and returns the number of bytes received.
func (s *bodyStream) close() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.current = true, nil
	s.discard()
	s.changed.Broadcast()
	return s.received
}

// A bodyReader is the request body of one attempt.
type bodyReader struct {
	stream  *bodyStream
	offset  int
	trailer http.Header // gets its values before Read returns io.EOF
}

// newReader starts the first attempt, or the one after a rewind. confirms says that the attempt will call confirm.
func (s *bodyStream) newReader(confirms bool) *bodyReader {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = confirms
	s.current = &bodyReader{stream: s, trailer: http.Header{}}
	maps.Copy(s.current.trailer, s.declared)
	return s.current
}

// Read waits for data from the client.
func (r *bodyReader) Read(p []byte) (int, error) {
	s := r.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.current == r && r.offset == len(s.data) && s.err == nil {
		s.changed.Wait()
	}
	if s.current != r {
		return 0, errAttemptEnded
	}
	n := copy(p, s.data[r.offset:])
	if r.offset += n; r.offset < len(s.data) {
		return n, nil
	}
	s.changed.Broadcast()
	maps.Copy(r.trailer, s.trailer)
	return n, s.err
}

// Close interrupts Read.
func (r *bodyReader) Close() error {
	s := r.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == r {
		s.current = nil
		s.changed.Broadcast()
	}
	return nil
}
