package forward

import (
	"net/http"
	"slices"

	"lictor/internal/mesh/configentry"
)

// A RetryPolicy says when a route allows a request to be sent again. The zero policy never does.
type RetryPolicy struct {
	retries    uint32
	conditions []string
	statuses   []uint32
}

// NewRetryPolicy returns the policy of a service-router's destination. As in Envoy, conditions without NumRetries allow
// one retry, and NumRetries without conditions none.
func NewRetryPolicy(d *configentry.RouteDestination) RetryPolicy {
	p := RetryPolicy{conditions: slices.Clone(d.RetryOn), statuses: d.RetryOnStatusCodes}
	if d.RetryOnConnectFailure {
		p.conditions = append(p.conditions, "connect-failure")
	}
	if len(p.conditions)+len(p.statuses) > 0 {
		p.retries = max(d.NumRetries, 1)
	}
	return p
}

// grpcConditions names the gRPC status codes that RetryOn can list.
var grpcConditions = map[string]string{"1": "cancelled", "4": "deadline-exceeded", "8": "resource-exhausted", "13": "internal", "14": "unavailable"}

func (p *RetryPolicy) has(conditions ...string) bool {
	return slices.ContainsFunc(conditions, func(c string) bool { return slices.Contains(p.conditions, c) })
}

// allows reports whether an outcome meets a condition. A failure of the receiving proxy can also do so by its status.
func (p *RetryPolicy) allows(o outcome) bool {
	return p.allowsFailure(kindOf(o.err)) || (o.response != nil && p.allowsResponse(o.response))
}

func (p *RetryPolicy) allowsFailure(kind *failureKind) bool {
	switch kind {
	case connectFailure:
		return p.has("connect-failure", "reset", "gateway-error", "5xx")
	case refusedStream:
		return p.has("refused-stream", "reset", "gateway-error", "5xx")
	case lostResponse:
		return p.has("reset", "gateway-error", "5xx")
	}
	return false
}

func (p *RetryPolicy) allowsResponse(res *http.Response) bool {
	status := res.StatusCode
	grpcCondition, failedCall := grpcConditions[res.Header.Get("Grpc-Status")]
	switch {
	case res.Header.Get("X-Envoy-Ratelimited") != "":
		return p.has("envoy-ratelimited")
	case slices.Contains(p.statuses, uint32(status)):
		return true
	case failedCall && p.has(grpcCondition):
		return true
	case status == http.StatusConflict:
		return p.has("retriable-4xx")
	case status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		return p.has("gateway-error", "5xx")
	}
	return status/100 == 5 && p.has("5xx")
}
