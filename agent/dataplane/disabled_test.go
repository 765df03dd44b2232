package dataplane

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/problem"
)

// registeredStreams collects the methods of all services.
type registeredStreams []grpc.StreamDesc

func (r *registeredStreams) RegisterService(d *grpc.ServiceDesc, _ any) {
	*r = append(*r, d.Streams...)
}

type refusedStream struct{ grpc.ServerStream }

func (refusedStream) Context() context.Context { return context.Background() }

func TestRefusalIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		var plain, secure registeredStreams
		problems := problem.NewTracker(slog.New(slog.NewTextHandler(&log, nil)), problem.Kinds())
		defer problems.Stop()
		RegisterRefusals(problems, &plain, &secure)
		for minute := 1; minute <= 2; minute++ {
			for _, method := range append(plain, secure...) {
				if err := method.Handler(nil, refusedStream{}); status.Code(err) != codes.Unimplemented {
					t.Errorf("%s: %v", method.StreamName, err)
				}
			}
			if text := log.String(); strings.Count(text, "level=WARN") != minute || !strings.Contains(text, "need a server") {
				t.Fatalf("the log in minute %d: %q", minute, text)
			}
			if got := problems.LastError(problem.DataplaneDisabled); !strings.Contains(got, "client agent") {
				t.Errorf("the problem is %q", got)
			}
			time.Sleep(time.Minute)
		}
	})
}
