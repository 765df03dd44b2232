package rpc

import (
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
		stop := make(chan struct{})
		time.AfterFunc(15*time.Second, func() { close(stop) })
		accept(exhaustedListener{}, slog.New(slog.NewTextHandler(&log, nil)), stop, nil)
		if n := strings.Count(log.String(), "failed to accept"); n != 2 {
			t.Errorf("%d warnings in 15 seconds, want 2", n)
		}
	})
}
