package quota

import (
	"regexp"
	"strconv"

	"lictor/internal/rpc"
)

// A Refusal is the error for a request that exceeds a quota.
type Refusal struct {
	Quota  string
	Detail string
	code   rpc.Code // Conflict for sizes, Limited for tokens
}

func (r *Refusal) Error() string { return "quota " + strconv.Quote(r.Quota) + " exceeded: " + r.Detail }

// ErrorCode returns the RPC error code.
func (r *Refusal) ErrorCode() string { return string(r.code) }

// refusalText recognizes a Refusal after an RPC, which retains only the code and the text. A code of its own would make older
// agents answer 500.
var refusalText = regexp.MustCompile(`quota "[\w.-]+" exceeded: `)

// IsSizeRefusal reports whether a KV or service quota refused a request, on this or another agent.
func IsSizeRefusal(err error) bool {
	return rpc.CodeOf(err) == rpc.Conflict && refusalText.MatchString(err.Error())
}

// IsTokenRefusal reports whether a token quota refused a request, on this or another agent.
func IsTokenRefusal(err error) bool {
	return rpc.CodeOf(err) == rpc.Limited && refusalText.MatchString(err.Error())
}
