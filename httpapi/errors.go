package httpapi

import (
	"errors"
	"net/http"
	"strconv"

	"lictor/httpapi/eventstream"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/timeouts"
	"lictor/internal/rpc"
)

// A statusError is an error with an explicit HTTP status.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

func badRequest(text string) error { return &statusError{http.StatusBadRequest, text} }

// statusOf is the only mapping from RPC error codes to HTTP statuses.
var statusOf = map[rpc.Code]int{
	rpc.Invalid:          http.StatusBadRequest,
	rpc.NotFound:         http.StatusNotFound,
	rpc.Conflict:         http.StatusConflict,
	rpc.PermissionDenied: http.StatusForbidden,
	"acl_disabled":       http.StatusUnauthorized,
	rpc.NoLeader:         http.StatusInternalServerError,
	rpc.NoDatacenter:     http.StatusInternalServerError,
	rpc.NotImplemented:   http.StatusNotImplemented,
	rpc.Limited:          http.StatusTooManyRequests,
	rpc.Internal:         http.StatusInternalServerError,
}

// fail writes an error response. As in Consul, the body is the plain error text. The reason goes into headers.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	status := http.StatusInternalServerError
	var statusErr *statusError
	if errors.As(err, &statusErr) {
		status = statusErr.status
	} else if mapped, ok := statusOf[rpc.CodeOf(err)]; ok {
		status = mapped
	}
	recordErrorClass(w, err)
	kind, subject := reason.Get(err)
	if kind == "" && status == http.StatusForbidden {
		kind = reason.PermissionDenied
	}
	reason.SetHeader(w.Header(), kind, subject)
	if status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", strconv.Itoa(int(rpc.RetryAfter(err).Seconds())))
	}
	s.Log.Debug("request failed", "method", r.Method, "path", r.URL.Path, "status", status, "error", err)
	if shouldReconnect(r, status) {
		eventstream.Retry(w, r, status, err)
		return
	}
	writeText(w, status, timeouts.Reword(err.Error()))
}
