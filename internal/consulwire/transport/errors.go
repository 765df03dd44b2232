package transport

import (
	"cmp"
	"errors"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// noLeader in an error makes a Consul client send the RPC again, even a write.
const noLeader = "No cluster leader"

var (
	errDraining      = rpc.Errorf(rpc.NoLeader, noLeader+" (this server is closing the connection)")
	errNoCertificate = rpc.Errorf(rpc.PermissionDenied, "Permission denied: this RPC requires a client certificate")
)

// errorText returns the text that makes a Consul client handle err correctly.
func errorText(err error, write bool) string {
	text := cmp.Or(err.Error(), "unknown error") // an empty text means success
	switch retry := canRetry(err, write); {
	case retry && !strings.Contains(text, noLeader):
		return noLeader + " (" + text + ")"
	case !retry && write:
		return strings.ReplaceAll(text, noLeader, "leader unavailable")
	}
	return text
}

// canRetry reports whether err is temporary and the RPC has certainly changed nothing.
func canRetry(err error, write bool) bool {
	code := rpc.CodeOf(err)
	if errors.Is(err, state.ErrOutcomeUnknown) || code == rpc.CodeOf(state.ErrOutcomeUnknown) {
		return !write
	}
	if code == rpc.Unreachable {
		broken, ok := errors.AsType[*rpc.ConnError](err)
		return !write || ok && !broken.Sent
	}
	return code == rpc.NoLeader || code == rpc.CodeOf(state.ErrStopped)
}
