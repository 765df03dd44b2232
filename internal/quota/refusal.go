package quota

import (
	"strconv"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// A Refusal is the error for a request that exceeds a quota. Behind a Consul agent only its text identifies it, so that must not change.
type Refusal struct {
	Quota  string
	Detail string
	code   rpc.Code // Conflict for sizes, Limited for tokens
}

func (r *Refusal) Error() string { return "quota " + strconv.Quote(r.Quota) + " exceeded: " + r.Detail }

// ErrorCode returns the RPC error code.
func (r *Refusal) ErrorCode() string { return string(r.code) }

// ErrorReason returns reason.Quota and the quota's name.
func (r *Refusal) ErrorReason() (reason.Kind, string) { return reason.Quota, r.Quota }

// IsSizeRefusal reports whether a KV or service quota refused a request, on this or another agent.
func IsSizeRefusal(err error) bool {
	return rpc.CodeOf(err) == rpc.Conflict && reason.Is(err, reason.Quota)
}

// IsTokenRefusal reports whether a token quota refused a request, on this or another agent.
func IsTokenRefusal(err error) bool {
	return rpc.CodeOf(err) == rpc.Limited && reason.Is(err, reason.Quota)
}
