package enroll

import (
	"context"
	"net"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/rpc"
)

type limitedCaller struct{}

func (limitedCaller) Call(context.Context, rpc.Header, string, any, any) error {
	return rpc.Errorf(rpc.Limited, "too many enrollment requests")
}

func TestRateLimitedRenewalDialsNoOtherServer(t *testing.T) {
	h := openHost(t.TempDir())
	h.cfg.Dial = func(_ context.Context, address string) (net.Conn, error) {
		t.Errorf("dialed %s", address)
		return nil, net.ErrClosed
	}
	r := &Renewer{host: h, cluster: Cluster{LAN: new(gossip.Pool), Caller: limitedCaller{}, Connected: func() bool { return true }}}
	r.notAfter.Store(new(time.Now().Add(time.Hour)))
	if _, _, err := r.request(t.Context(), h.state.Load()); rpc.CodeOf(err) != rpc.Limited {
		t.Errorf("got %v", err)
	}
}
