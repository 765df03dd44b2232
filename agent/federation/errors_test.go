package federation

import (
	"errors"
	"fmt"
	"testing"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// The texts are those that other servers and clients match.
func TestDecodeError(t *testing.T) {
	const unreachable = "Remote DC has no server currently reachable (dc2)"
	if err := (&unreachableError{datacenter: "dc2"}); err.Error() != unreachable || !isNoRoute(err) {
		t.Errorf("local error %q: isNoRoute = %t", err, isNoRoute(err))
	}
	for sent, want := range map[error]bool{
		rpc.ErrNoDatacenter: true,
		reason.With(rpc.Errorf(rpc.NoDatacenter, unreachable), reason.NoRoute):                     true,
		rpc.Errorf(rpc.Internal, unreachable):                                                      false,
		rpc.Errorf(rpc.NoDatacenter, `datacenter "dc2": No cluster leader`):                        false,
		reason.With(fmt.Errorf(`primary datacenter "dc1": %w`, rpc.ErrNoDatacenter), reason.Other): false,
	} {
		got := decodeError(sent)
		if isNoRoute(got) != want {
			t.Errorf("%q: isNoRoute = %t", sent, !want)
		}
		if !errors.Is(got, sent) || got.Error() != sent.Error() || rpc.CodeOf(got) != rpc.CodeOf(sent) {
			t.Errorf("%q became %q with code %s", sent, got, rpc.CodeOf(got))
		}
	}
}
