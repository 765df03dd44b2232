package tlsconfig

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"

	"lictor/internal/foundation/sys/socket"
)

// A Failure is the way in which a connection or its TLS handshake failed.
type Failure int

// The results of Classify.
const (
	OtherFailure Failure = iota // such as a protocol error
	TimedOut
	Closed    // by the peer, or reset
	Broken    // any other network error
	Canceled  // by the caller's context
	WrongName // in the peer's certificate
	Untrusted // the peer's certificate has an unknown CA, or is invalid
	PeerAlert // with TLS 1.3, a client gets the refusal of its certificate only from its first read
	OwnAlert
)

// Classify returns the way in which err ended a connection.
func Classify(err error) Failure {
	netErr, isNet := errors.AsType[net.Error](err)
	op, isOp := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded), isNet && netErr.Timeout():
		return TimedOut
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, socket.ErrReset), errors.Is(err, socket.ErrBrokenPipe):
		return Closed
	case errors.As(err, new(x509.HostnameError)):
		return WrongName
	case errors.As(err, new(x509.UnknownAuthorityError)), errors.As(err, new(x509.CertificateInvalidError)):
		return Untrusted
	case isOp && op.Op == "remote error":
		return PeerAlert
	case isOp && op.Op == "local error":
		return OwnAlert
	case isOp && errors.As(op.Err, new(*net.OpError)): // a wrapper of a TLS connection has added its own operation
		return Classify(op.Err)
	case isOp:
		return Broken
	case errors.Is(err, context.Canceled):
		return Canceled
	}
	return OtherFailure
}
