package routebinding

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"lictor/internal/mesh/configentry"
)

// A condition is a status condition without its resource and timestamp.
type condition struct{ kind, status, reason, message string }

// Types and reasons are part of the HTTP API.
var (
	gatewayAccepted       = condition{"Accepted", "True", "Accepted", "gateway is valid"}
	invalidCertificates   = condition{"Accepted", "False", "InvalidCertificates", "a listener refers to a missing certificate"}
	noConflict            = condition{"Conflicted", "False", "NoConflict", "listener has no route conflicts"}
	routeConflict         = condition{"Conflicted", "True", "RouteConflict", "a TCP listener can serve only one route"}
	resolvedRefs          = condition{"ResolvedRefs", "True", "ResolvedRefs", "resolved refs"}
	invalidCertificateRef = condition{"ResolvedRefs", "False", "InvalidCertificateRef", ""}

	routeAccepted   = condition{"Accepted", "True", "Accepted", "route is valid"}
	noUpstreams     = condition{"Accepted", "False", "NoUpstreamServicesTargeted", "route has no services"}
	invalidChain    = condition{"Accepted", "False", "InvalidDiscoveryChain", ""}
	routeBound      = condition{"Bound", "True", "Bound", "successfully bound route"}
	failedToBind    = condition{"Bound", "False", "FailedToBind", ""}
	gatewayNotFound = condition{"Bound", "False", "GatewayNotFound", "gateway does not exist"}
)

func (c condition) withMessage(format string, args ...any) condition {
	c.message = fmt.Sprintf(format, args...)
	return c
}

func (c condition) about(resource configentry.Reference) configentry.Condition {
	return configentry.Condition{Type: c.kind, Status: c.status, Reason: c.reason, Message: c.message, Resource: &resource}
}

// setConditions replaces the conditions of a status, sorted by type. Unchanged ones keep their LastTransitionTime.
func setConditions(status *configentry.Status, conditions []configentry.Condition, now time.Time) {
	type key struct {
		kind, status, reason string
		resource             configentry.Reference
	}
	since := map[key]*time.Time{}
	for _, c := range status.Conditions {
		if c.Resource != nil {
			since[key{c.Type, c.Status, c.Reason, *c.Resource}] = c.LastTransitionTime
		}
	}
	for i, c := range conditions {
		conditions[i].LastTransitionTime = cmp.Or(since[key{c.Type, c.Status, c.Reason, *c.Resource}], &now)
	}
	slices.SortStableFunc(conditions, func(a, b configentry.Condition) int { return cmp.Compare(a.Type, b.Type) })
	status.Conditions = conditions
}
