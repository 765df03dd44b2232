package forward

import (
	"context"
	"errors"
	"net/http"
)

// An outcome is how one attempt ended. Retries, passive health checks and the response to the client all follow from it.
type outcome struct {
	// response is the application's. If err is set too, it is the receiving proxy's, and its body is closed.
	response *http.Response
	err      error
}

// undelivered reports whether it is certain that no application received the request.
func (o outcome) undelivered() bool { return o.err != nil && kindOf(o.err).undelivered }

// A Verdict is what an attempt shows about its instance.
type Verdict int

// The verdicts. All from Failed on are failures.
const (
	Inconclusive Verdict = iota
	Answered
	Abandoned // the client sent its whole request, and left before a response
	Failed
	AppUnreachable // the receiving proxy could not deliver the request
	MaybeDenied    // the instance closed a new connection without a response, which is also how a TCP proxy denies it
)

// errMaybeDenied marks the errors that get the verdict MaybeDenied.
var errMaybeDenied = errors.New("the connection was closed, possibly because an intention denies it")

// grpcFailures lists the gRPC status codes that correspond to a 5xx status, as in Envoy.
var grpcFailures = map[string]bool{"2": true, "4": true, "12": true, "13": true, "14": true, "15": true}

// verdict judges an attempt that has ended, so that the trailers of a response are known.
func (x *Exchange) verdict(o outcome) Verdict {
	if o.err == nil {
		res := o.response
		if res.StatusCode >= http.StatusInternalServerError || grpcFailures[res.Header.Get("Grpc-Status")] || grpcFailures[x.trailerStatus] {
			return Failed
		}
		return Answered
	}
	kind, aborted := kindOf(o.err), kindOf(x.Err())
	switch {
	case o.response != nil && kind.undelivered:
		return AppUnreachable
	case kind == connectFailure && !errors.Is(o.err, context.Canceled), aborted == nil && kind.status >= http.StatusInternalServerError:
		if errors.Is(o.err, errMaybeDenied) {
			return MaybeDenied
		}
		return Failed
	case aborted == timedOut:
		return Failed
	case aborted == clientClosed && kind != connectFailure && (x.stream == nil || x.stream.complete()):
		return Abandoned
	}
	return Inconclusive
}
