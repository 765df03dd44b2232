package eventstream

import (
	"mime"
	"net/http"
	"strings"
)

// retryField asks an EventSource to reconnect after two seconds.
const retryField = "retry: 2000\n"

// Accepted reports whether a request names text/event-stream in Accept, as an EventSource does.
func Accepted(h http.Header) bool {
	for _, line := range h["Accept"] {
		for item := range strings.SplitSeq(line, ",") {
			if kind, _, err := mime.ParseMediaType(item); err == nil && kind == contentType {
				return true
			}
		}
	}
	return false
}

// Retry responds to a request that failed temporarily with 200 and a stream of one error event. An EventSource reconnects
// when a stream ends, but gives up after any other status.
func Retry(w http.ResponseWriter, r *http.Request, status int, err error) {
	out := newWriter(r.Context(), w)
	defer out.close()
	out.buffer.WriteString(retryField)
	// An event without an ID may clear the client's, which would then get a snapshot without a reset. A header has no line breaks.
	if out.event("error", r.Header.Get("Last-Event-ID"), failure{status, err.Error()}) == nil {
		out.flush() // the client may be gone
	}
}
