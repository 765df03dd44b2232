package forward

import (
	"errors"
	"net/http"
)

// A failure is an error for which the proxy responds by itself.
type failure struct {
	kind *failureKind
	err  error
}

type failureKind struct {
	reason      string // in metrics and access logs
	status      int
	grpcStatus  string
	text        string // the response, for callers who are not told the cause
	undelivered bool   // no application has received the request
}

var (
	badRequest     = &failureKind{"bad_request", http.StatusBadRequest, "13", "", false}
	tooLarge       = &failureKind{"bad_request", http.StatusRequestHeaderFieldsTooLarge, "8", "the headers exceed the service's limit", false}
	denied         = &failureKind{"denied", http.StatusForbidden, "7", "RBAC: access denied", false} // Envoy's text
	lostResponse   = &failureKind{"reset", http.StatusBadGateway, "14", "the service sent no valid response", false}
	refusedStream  = &failureKind{"reset", http.StatusBadGateway, "14", "the service sent no valid response", true}
	noInstance     = &failureKind{"no_instance", http.StatusServiceUnavailable, "14", "the service is unavailable", true}
	connectFailure = &failureKind{"connect_failure", http.StatusServiceUnavailable, "14", "cannot connect to the service", true}
	overflow       = &failureKind{"overflow", http.StatusServiceUnavailable, "14", "too many requests", false}
	timedOut       = &failureKind{"timeout", http.StatusGatewayTimeout, "4", "the service did not respond in time", false}
	clientClosed   = &failureKind{reason: "client_closed"}
)

// Error returns the cause.
func (f *failure) Error() string { return f.err.Error() }

// Unwrap returns the cause.
func (f *failure) Unwrap() error { return f.err }

// BadRequest marks an error for status 400.
func BadRequest(err error) error { return &failure{badRequest, err} }

// Denied marks an error for status 403.
func Denied(err error) error { return &failure{denied, err} }

// Unavailable marks an error for status 503.
func Unavailable(err error) error { return &failure{noInstance, err} }

// ClientLeft reports whether an exchange failed only because its client went away.
func ClientLeft(err error) bool { return kindOf(err) == clientClosed }

// kindOf returns nil for a nil error.
func kindOf(err error) *failureKind {
	if err == nil {
		return nil
	}
	if f, ok := errors.AsType[*failure](err); ok {
		return f.kind
	}
	return lostResponse
}
