package router

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/consulwire/transport"
	"lictor/internal/rpc"
)

func TestBlockedDialReportDoesNotDelayRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target, resume := rpc.Target{Address: "server:8300"}, make(chan struct{})
		report := func(rpc.Target, error) { <-resume }
		lictor := rpc.NewPool(rpc.PoolConfig{OnDial: report, Dial: func(context.Context, rpc.Target) (net.Conn, error) { return nil, io.ErrNoProgress }})
		defer lictor.Stop()
		consul := transport.NewPool(func(context.Context, rpc.Target, byte) (net.Conn, error) { return nil, io.ErrNoProgress })
		consul.OnDial = report
		defer consul.Stop()
		defer close(resume)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := lictor.Call(ctx, target, rpc.Header{}, "Status.Ping", nil); !errors.Is(err, io.ErrNoProgress) {
			t.Errorf("Lictor server: got %v, want the dial error", err)
		}
		if _, err := consul.Conn(target).Call(ctx, "Status.Ping", nil); !errors.Is(err, io.ErrNoProgress) {
			t.Errorf("Consul server: got %v, want the dial error", err)
		}
	})
}
