package federation

import (
	"errors"
	"fmt"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// unreachableError means that no server of a datacenter is reachable.
type unreachableError struct {
	datacenter string
	cause      error // of the last attempt, or why none was made; may be nil
}

// unreachableText must not change: clients and older servers match it to tell an unreachable datacenter from an unknown one.
const unreachableText = "Remote DC has no server currently reachable"

// Error implements error.
func (e *unreachableError) Error() string {
	text := fmt.Sprintf("%s (%s)", unreachableText, e.datacenter)
	if e.cause != nil {
		text += ": " + e.cause.Error()
	}
	return text
}

// ErrorCode returns the RPC error code.
func (*unreachableError) ErrorCode() string { return string(rpc.NoDatacenter) }

// ErrorReason returns reason.NoRoute.
func (*unreachableError) ErrorReason() (reason.Kind, string) { return reason.NoRoute, "" }

// errNotJoined is the cause of an unreachableError during a cutover.
var errNotJoined = errors.New("this server has not joined the WAN yet")

// missingDNSToken has the code of an outage, so that streams retry, and DNS gives its last answer or SERVFAIL instead of NXDOMAIN.
func missingDNSToken(datacenter string) error {
	return rpc.Errorf(rpc.NoDatacenter, "the federation's DNS token is missing in datacenter %q: if this lasts, check ACL replication", datacenter)
}

// noRouteError is another server's response that it has no route to the target datacenter.
type noRouteError struct{ error }

func (e noRouteError) Unwrap() error { return e.error }

// decodeError gives a type to a "no route" response. On the wire it shares the NoDatacenter code with a datacenter that has
// no leader or cannot reach its primary.
func decodeError(err error) error {
	noRoute := reason.Is(err, reason.NoRoute) || reason.Is(err, reason.NoDatacenter)
	if noRoute && rpc.CodeOf(err) == rpc.NoDatacenter {
		return noRouteError{err}
	}
	return err
}

// isNoRoute reports whether a request did not reach its datacenter, from this server or from a relay.
func isNoRoute(err error) bool {
	return errors.As(err, new(*unreachableError)) || errors.As(err, new(noRouteError))
}
