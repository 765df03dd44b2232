package forward

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"lictor/internal/retry"
)

// The pause before a retry is random, up to a limit that doubles. These are Envoy's defaults.
const (
	minRetryPause = 25 * time.Millisecond
	maxRetryPause = 250 * time.Millisecond
)

// A Route says how a request is forwarded. A timeout that is not positive is off.
type Route struct {
	Protocol       string // of the service: "http", "http2" or "grpc". With any other, the client's version is kept.
	RequestTimeout time.Duration
	IdleTimeout    time.Duration
	Retry          RetryPolicy
	Limiter        *Limiter          // may be nil
	ChangeResponse func(http.Header) // may be nil
}

// Instances chooses where the attempts of one request go.
type Instances interface {
	// Next returns an instance to connect to, or an error if none is left. After a connection failure it is called
	// again with first set to false.
	Next(first bool) (*Pool, error)
	// Report gives the result of the last instance. A request that its client ended has none, unless connecting failed.
	Report(failed bool)
}

// Forward sends the request and copies the response.
func (x *Exchange) Forward(route Route, instances Instances) error {
	http2 := x.usesHTTP2(route.Protocol)
	x.startRequest(&route, http2)
	if l := route.Limiter; l != nil {
		if err := l.acquire(x, !http2); err != nil {
			return err
		}
		defer l.release(!http2)
	}
	res, err := x.sendWithRetries(&route.Retry, instances, http2)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if x.stream != nil {
		x.stream.stopKeeping()
	}
	if res.StatusCode == http.StatusSwitchingProtocols {
		return x.tunnel(res, route.ChangeResponse)
	}
	return x.copyResponse(res, route.ChangeResponse)
}

func (x *Exchange) usesHTTP2(protocol string) bool {
	switch {
	case x.websocket:
		return false
	case protocol == "http2" || protocol == "grpc":
		return true
	case protocol == "http": // often set for all services, including those that speak gRPC
		return x.in.ProtoMajor == 2 && isGRPC(x.Header)
	}
	return x.in.ProtoMajor == 2
}

// startRequest starts the timeouts, and reading a body that is still to come.
func (x *Exchange) startRequest(route *Route, http2 bool) {
	x.timers.abort, x.timers.request, x.timers.idleTimeout = x.cancel, route.RequestTimeout, route.IdleTimeout
	x.timers.active()
	if x.stream == nil {
		x.timers.requestRead()
		return
	}
	x.stream.limit = keptForResend
	if http2 || route.Retry.retries > 0 {
		x.stream.limit = keptForRetry
	}
	if x.stream.expectsContinue {
		x.w.WriteHeader(http.StatusContinue)
	}
	go x.stream.readFromClient(x)
}

// rewind reports whether the request can be sent again.
func (x *Exchange) rewind() bool {
	return x.ctx.Err() == nil && (x.stream == nil || x.stream.rewind())
}

func (x *Exchange) sendWithRetries(policy *RetryPolicy, instances Instances, http2 bool) (*http.Response, error) {
	pause := minRetryPause
	for left := policy.retries; ; left-- {
		res, err := x.send(instances, http2)
		if left == 0 || !policy.allows(res, err) || !x.rewind() {
			return res, err
		}
		if res != nil {
			res.Body.Close()
		}
		if retry.Sleep(x.ctx, rand.N(pause)) != nil {
			return nil, x.Err()
		}
		pause = min(2*pause, maxRetryPause)
	}
}

// send tries instances until it has a connection. That needs no retry policy, because nothing was sent to the others.
func (x *Exchange) send(instances Instances, http2 bool) (*http.Response, error) {
	var connectErr error
	for {
		pool, err := instances.Next(connectErr == nil)
		if err != nil {
			return nil, cmp.Or(connectErr, Unavailable(err))
		}
		x.Record.Attempts++
		x.Record.Instance = pool.address
		res, err := pool.roundTrip(x, http2)
		if err == nil {
			x.timers.active()
			instances.Report(res.StatusCode >= http.StatusInternalServerError)
			return res, nil
		}
		aborted := x.Err()
		unreachable := kindOf(err) == connectFailure && !errors.Is(err, context.Canceled)
		if aborted == nil || kindOf(aborted) == timedOut || unreachable {
			instances.Report(true)
		}
		if kindOf(err) != connectFailure || !x.rewind() {
			return nil, cmp.Or(aborted, err)
		}
		connectErr = err
	}
}

// Only returns the Instances of a request that has one place to go.
func Only(pool *Pool) Instances { return onlyPool{pool} }

type onlyPool struct{ pool *Pool }

var errNoOtherInstance = errors.New("no other instance")

// Next returns the pool once.
func (o onlyPool) Next(first bool) (*Pool, error) {
	if !first {
		return nil, errNoOtherInstance
	}
	return o.pool, nil
}

// Report does nothing.
func (onlyPool) Report(bool) {}
