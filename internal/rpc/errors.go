package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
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
//	0        1             +2
//	+--------+--- ... ---+--------+--- ... ---+--- ... ---+
//	| length | code      | length | cause     | text      |
//	+--------+--- ... ---+--------+--- ... ---+--- ... ---+
//
// cause is the text of the wrapped error that carries the code. It is empty if it equals text.
type wireError struct {
	code        Code
	cause, text string
}

// A longer cause is omitted, and a longer text is truncated.
const (
	maxCause = 8 << 10
	maxText  = 32 << 10
)

func newWireError(err error) wireError {
	var coded interface {
		error
		ErrorCode() string
	}
	e := wireError{code: Internal, text: err.Error()}
	switch {
	case errors.As(err, &coded):
		e.code, e.cause = Code(coded.ErrorCode()), coded.Error()
	case errors.Is(err, context.DeadlineExceeded):
		e.code = Deadline
	case errors.Is(err, context.Canceled):
		e.code = Canceled
	}
	if e.cause == e.text || len(e.cause) > maxCause {
		e.cause = ""
	}
	return e
}

func (e *wireError) append(b []byte) []byte {
	code, text := e.code, e.text
	if len(code) > 255 {
		code = Internal
	}
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "")
	}
	b = append(append(b, byte(len(code))), code...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(e.cause)))
	return append(append(b, e.cause...), text...)
}

func parseWireError(b []byte) (e wireError, err error) {
	var n interner
	code, b, err := n.cutString(b, 1)
	if err != nil {
		return e, err
	}
	if e.code = Code(code); code == "" {
		e.code = Internal
	}
	e.cause, b, err = n.cutString(b, 2)
	e.text = string(b)
	return e, err
}

// toError returns the error for the caller: a context error, a sentinel, a wrapped sentinel or an *Error.
func (e *wireError) toError(sentinels []error) error {
	switch e.code {
	case Canceled:
		return context.Canceled
	case Deadline:
		return context.DeadlineExceeded
	}
	cause := e.cause
	if cause == "" {
		cause = e.text
	}
	for _, s := range sentinels {
		if s.Error() != cause || CodeOf(s) != e.code {
			continue
		}
		if cause == e.text {
			return s
		}
		return &wrappedSentinel{e.text, s}
	}
	return &Error{e.code, e.text}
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
