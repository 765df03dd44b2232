package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type exhaustedListener struct{ net.Listener }

func (exhaustedListener) Accept() (net.Conn, error) { return nil, errors.New("too many open files") }

func TestAcceptWarningIsThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		transport := &netTransport{ctx: ctx, log: slog.New(slog.NewTextHandler(&log, nil))}
		transport.wg.Add(1)
		transport.accept(exhaustedListener{})
		if n := strings.Count(log.String(), "failed to accept"); n != 2 {
			t.Errorf("%d warnings in 15 seconds, want 2", n)
		}
	})
}
