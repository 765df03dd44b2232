package transport

import (
	"errors"
	"io"
	"strings"
	"testing"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

func TestOnlySafeErrorsMakeClientsRetry(t *testing.T) {
	for _, c := range []struct {
		err         error
		read, write bool
	}{
		{state.ErrNoLeader, true, true},
		{state.ErrStopped, true, true},
		{rpc.Errorf(rpc.NoLeader, "No known Consul servers"), true, true},
		{&rpc.ConnError{Err: io.EOF}, true, true},
		{&rpc.ConnError{Err: io.EOF, Sent: true}, true, false},
		{rpc.Errorf(rpc.Unreachable, "relayed by another server"), true, false},
		{state.ErrOutcomeUnknown, true, false},
		{errors.Join(state.ErrNoLeader, state.ErrOutcomeUnknown), true, false},
		{rpc.ErrNoDatacenter, false, false},
		{errors.New(""), false, false},
	} {
		for write, want := range map[bool]bool{false: c.read, true: c.write} {
			if text := errorText(c.err, write); text == "" || strings.Contains(text, "No cluster leader") != want {
				t.Errorf("%v, write=%t: got %q, want retry=%t", c.err, write, text, want)
			}
		}
	}
}
