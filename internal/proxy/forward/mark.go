package forward

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
)

// ALPN names the protocol between two built-in proxies. It is HTTP/1.1 or HTTP/2, with two additions:
//   - The receiving proxy marks its own failures with failureHeader, and removes that header from the application's responses.
//   - Over HTTP/1.1, it sends "100 Continue" for a streamed body once it has a connection to the application.
//
// The header means nothing on other connections. Only the proxies take part in the TLS handshake, so no application or client can forge it.
const ALPN = "lictor/1"

const (
	failureHeader  = "Lictor-Failure"
	maxFailureText = 4 << 10
)

// marks holds the failures that a receiving proxy reports. A response with an unknown mark is forwarded like any other.
var marks = map[string]*failureKind{
	"bad_request": badRequest, "too_large": tooLarge, "denied": denied, "reset": lostResponse, "refused": refusedStream,
	"no_instance": noInstance, "connect_failure": connectFailure, "timeout": timedOut,
}

// A peerKind says what the TLS handshake shows about the other end of a connection.
type peerKind int

const (
	otherPeer   peerKind = iota
	markingPeer          // a proxy that speaks ALPN
	tcpPeer              // it chose no protocol, so it may relay bytes without parsing them
)

func peerOf(conn net.Conn) peerKind {
	if secure, ok := conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		switch secure.ConnectionState().NegotiatedProtocol {
		case ALPN:
			return markingPeer
		case "":
			return tcpPeer
		}
	}
	return otherPeer
}

// explainClose adds errMaybeDenied to the error of a new connection, if the peer closed it and has no other way to deny it.
func (peer peerKind) explainClose(err error) error {
	if peer == tcpPeer && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)) {
		return fmt.Errorf("%w: %w", errMaybeDenied, err)
	}
	return err
}

// setMark tells a calling proxy whether the response in x.w is the application's. x.failed is nil if it is.
func (x *Exchange) setMark(header http.Header) {
	if !x.fromProxy {
		return
	}
	delete(header, failureHeader)
	if x.failed == nil {
		return
	}
	for name, kind := range marks {
		if kind == x.failed {
			header[failureHeader] = []string{name}
		}
	}
}

// confirmDelivery lets a calling proxy send more of a body than it can keep for another instance. In HTTP/2, flow control does that.
func (x *Exchange) confirmDelivery() {
	if x.fromProxy && x.stream != nil && x.in.ProtoMajor == 1 {
		x.w.WriteHeader(http.StatusContinue)
	}
}

// readMark returns the outcome of a response from a peer. It consumes a response that reports a failure.
func (p *Pool) readMark(res *http.Response, peer peerKind) outcome {
	if peer != markingPeer {
		return outcome{response: res}
	}
	kind := marks[res.Header.Get(failureHeader)]
	delete(res.Header, failureHeader)
	if kind == nil {
		return outcome{response: res}
	}
	defer res.Body.Close()
	if p.Gateway && kind.undelivered { // only a new connection can lead to another instance
		res.Body.(responseBody).avoidConnection()
	}
	text, _ := io.ReadAll(io.LimitReader(res.Body, maxFailureText))
	message, _ := url.PathUnescape(res.Header.Get("Grpc-Message"))
	return outcome{res, &failure{kind, errors.New(cmp.Or(kind.text, message, string(text), kind.reason))}}
}
