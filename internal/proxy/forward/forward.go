package forward

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"lictor/internal/foundation/retry"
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
	ChangeResponse func(http.Header) // may be nil
}

// Instances chooses where the attempts of one request go.
type Instances interface {
	// Next returns an instance to connect to, or an error if none is left. It may call Exchange.Admit. If the request
	// was not delivered, it is called again with first set to false.
	Next(first bool) (*Pool, error)
	// Report is called once for each instance, when its attempt has ended.
	Report(Verdict)
}

// Forward sends the request and copies the response.
func (x *Exchange) Forward(route Route, instances Instances) error {
	x.http2 = x.usesHTTP2(route.Protocol)
	x.startRequest(&route)
	defer x.releaseLimiter()
	o := x.sendWithRetries(&route.Retry, instances)
	if o.err != nil {
		if o.response != nil {
			x.changeFailure = route.ChangeResponse
		}
		return o.err
	}
	res := o.response
	defer func() {
		res.Body.Close()
		instances.Report(x.verdict(o))
	}()
	if x.stream != nil {
		x.stream.stopKeeping()
	}
	if x.opensTunnel(res) {
		return x.tunnel(res, route.ChangeResponse)
	}
	return x.copyResponse(res, route.ChangeResponse)
}

func (x *Exchange) usesHTTP2(protocol string) bool {
	switch {
	case x.tunnelKind != noTunnel:
		return false
	case protocol == "http2" || protocol == "grpc":
		return true
	case protocol == "http": // often set for all services, including those that speak gRPC
		return x.in.ProtoMajor == 2 && isGRPC(x.Header)
	}
	return x.in.ProtoMajor == 2
}

// startRequest starts the timeouts, and reading a body that is still to come.
func (x *Exchange) startRequest(route *Route) {
	x.timers.abort, x.timers.request, x.timers.idleTimeout = x.cancel, route.RequestTimeout, route.IdleTimeout
	x.timers.active()
	if x.stream == nil {
		x.timers.requestRead()
		return
	}
	x.stream.limit = keptForResend
	if x.http2 || route.Retry.retries > 0 {
		x.stream.limit = keptForRetry
	}
	if x.stream.expectsContinue {
		x.w.WriteHeader(http.StatusContinue)
	}
	go x.stream.readFromClient(x)
	if x.in.ProtoMajor == 1 {
		go x.watchUpload()
	}
}

// rewind reports whether the request can be sent again.
func (x *Exchange) rewind() bool {
	return x.ctx.Err() == nil && (x.stream == nil || x.stream.rewind())
}

// sendWithRetries returns the last outcome. It has been reported, unless it is the application's response.
func (x *Exchange) sendWithRetries(policy *RetryPolicy, instances Instances) outcome {
	o := x.send(instances)
	pause := minRetryPause
	for left := policy.retries; left > 0 && policy.allows(o); left-- {
		budget := x.limiter
		if x.Record.RetryRefused = !budget.startRetry(); x.Record.RetryRefused {
			break
		}
		if !x.rewind() {
			budget.endRetry()
			break
		}
		if o.err == nil {
			o.response.Body.Close()
			instances.Report(x.verdict(o))
		}
		if retry.Sleep(x.ctx, rand.N(pause)) == nil {
			o = x.send(instances)
		} else {
			o = outcome{err: x.Err()}
		}
		budget.endRetry()
		pause = min(2*pause, maxRetryPause)
	}
	return o
}

// send tries instances until an application may have received the request. That needs no retry policy and no budget.
func (x *Exchange) send(instances Instances) (o outcome) {
	for first := true; ; first = false {
		pool, err := instances.Next(first)
		if err != nil {
			if first || kindOf(err) != noInstance {
				return outcome{err: err}
			}
			return o
		}
		x.Record.Attempts++
		x.Record.Instance = pool.address
		if o = pool.roundTrip(x); o.err == nil {
			x.timers.active()
			return o
		}
		instances.Report(x.verdict(o))
		if aborted := x.Err(); aborted != nil {
			return outcome{err: aborted}
		}
		if !o.undelivered() || !x.rewind() {
			return o
		}
	}
}

// Only returns the Instances of a request that has one place to go.
func Only(pool *Pool) Instances { return onlyPool{pool} }

type onlyPool struct{ pool *Pool }

var errNoOtherInstance = Unavailable(errors.New("no other instance"))

// Next returns the pool once.
func (o onlyPool) Next(first bool) (*Pool, error) {
	if !first {
		return nil, errNoOtherInstance
	}
	return o.pool, nil
}

// Report does nothing.
func (onlyPool) Report(Verdict) {}
