package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/shorten"
)

// Error codes of the transport.
const (
	Unreachable Code = "unreachable"       // the connection failed or broke; see ConnError
	Canceled    Code = "canceled"          // context.Canceled
	Deadline    Code = "deadline_exceeded" // context.DeadlineExceeded
)

// A ConnError means that a call got no response because the connection could not be opened or broke.
type ConnError struct {
	Target Target
	Sent   bool // if false, the request was certainly not executed and is safe to retry; if true, the outcome is unknown
	Err    error
}

func (e *ConnError) Error() string { return fmt.Sprintf("rpc to %s: %v", e.Target.Address, e.Err) }

func (e *ConnError) Unwrap() error { return e.Err }

// ErrorCode returns Unreachable.
func (e *ConnError) ErrorCode() string { return string(Unreachable) }

// Reasons for closing a connection, other than I/O and protocol errors.
var (
	errStopped  = errors.New("this node is shutting down")
	errRefused  = errors.New("remote node is shutting down")
	errNodeLeft = errors.New("remote node has left")
	errIdle     = errors.New("idle connection closed")
	errDead     = errors.New("remote node is not responding")
	errStalled  = errors.New("write timed out: remote node is not reading")
	errClosed   = errors.New("connection closed")
)

// A wireError is an error as encoded in an error frame.
//
//	0        1             +1                   +1                   +4
//	+--------+--- ... ---+--------+--- ... ---+--------+--- ... ---+----------+--- ... ---+
//	| length | code      | length | reason    | length | subject   | wait (s) | text      |
//	+--------+--- ... ---+--------+--- ... ---+--------+--- ... ---+----------+--- ... ---+
type wireError struct {
	code    Code
	reason  reason.Kind
	subject string
	wait    time.Duration // see RetryAfter
	text    string
}

// A longer text is truncated.
const maxText = 32 << 10

func newWireError(err error) wireError {
	e := wireError{code: Internal, wait: RetryAfter(err), text: err.Error()}
	e.reason, e.subject = reason.Get(err)
	coded, hasCode := errors.AsType[codedError](err)
	switch {
	case hasCode:
		e.code = Code(coded.ErrorCode())
	case errors.Is(err, context.DeadlineExceeded):
		e.code = Deadline
	case errors.Is(err, context.Canceled):
		e.code = Canceled
	}
	return e
}

// append encodes the error.
func (e *wireError) append(b []byte) []byte {
	code := e.code
	if len(code) > math.MaxUint8 {
		code = Internal
	}
	b = appendShortString(b, string(code))
	b = appendShortString(b, string(e.reason))
	b = appendShortString(b, e.subject)
	b = binary.BigEndian.AppendUint32(b, uint32(e.wait/time.Second))
	return append(b, shorten.Text(e.text, maxText)...)
}

// appendShortString appends a length of one byte and s, truncated to fit.
func appendShortString(b []byte, s string) []byte {
	s = shorten.Text(s, math.MaxUint8)
	return append(append(b, byte(len(s))), s...)
}

func parseWireError(b []byte) (e wireError, err error) {
	code, b, err := cutString(b, 1)
	if err != nil {
		return e, err
	}
	e.code = cmp.Or(Code(code), Internal)
	kind, b, err := cutString(b, 1)
	if err != nil {
		return e, err
	}
	e.subject, b, err = cutString(b, 1)
	if err != nil {
		return e, err
	}
	if len(b) < 4 {
		return e, errTruncatedHeader
	}
	e.wait = time.Duration(binary.BigEndian.Uint32(b)) * time.Second
	e.reason, e.text = reason.Kind(kind), string(b[4:])
	return e, nil
}

// decodeWireError returns the call's error from the payload of an error frame, or protocolErr if the payload is malformed.
func decodeWireError(payload []byte, sentinels []error) (callErr, protocolErr error) {
	e, err := parseWireError(payload)
	if err != nil {
		return nil, err
	}
	return WithRetryAfter(e.toError(sentinels), e.wait), nil
}

// toError returns the error for the caller: a context error, a sentinel, a wrapped sentinel, or an *Error with its reason.
func (e *wireError) toError(sentinels []error) error {
	switch e.code {
	case Canceled:
		return context.Canceled
	case Deadline:
		return context.DeadlineExceeded
	}
	for _, s := range sentinels {
		if e.reason == "" || !reason.Is(s, e.reason) || CodeOf(s) != e.code {
			continue
		}
		if s.Error() == e.text {
			return s
		}
		return &wrappedSentinel{e.text, s}
	}
	return reason.WithSubject(&Error{e.code, e.text}, e.reason, e.subject)
}

// A wrappedSentinel is a remote error that wrapped a sentinel.
type wrappedSentinel struct {
	text     string
	sentinel error
}

func (e *wrappedSentinel) Error() string { return e.text }

func (e *wrappedSentinel) Unwrap() error { return e.sentinel }

// NotExecuted marks a handler's error to say that the request had no effect and never will, for example because the server is
// stopping or has left the cluster. The caller gets a ConnError with Sent false and can safely retry on another server.
func NotExecuted(err error) error { return notExecutedError{err} }

type notExecutedError struct{ error }

func (e notExecutedError) Unwrap() error { return e.error }
