package enroll

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/problem"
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

func TestRenewerReportsProblems(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	tracker := problem.NewTracker(log, problem.Kinds())
	defer tracker.Stop()
	r := &Renewer{cfg: RenewerConfig{Log: log, Problems: tracker}}
	r.notAfter.Store(new(time.Now()))
	for i, step := range []struct {
		renewal, save error
		want          problem.Code
	}{
		{net.ErrClosed, nil, problem.CredentialRequestFailed},
		{rpc.Errorf(rpc.PermissionDenied, "removed"), nil, problem.EnrollmentRefused},
		{nil, net.ErrClosed, problem.CredentialUpdateFailed},
		{rpc.Errorf(rpc.Limited, "too many enrollment requests"), nil, ""},
	} {
		r.reportRenewal(step.renewal)
		r.report("failed to save", step.save)
		var got problem.Code
		for _, p := range tracker.List() {
			got += p.Code
		}
		if got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

// A server cannot sign while its clock is before the CA's start. After the correction, it no longer needs to.
func TestFailureToSignEndsWithTheNeed(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	tracker := problem.NewTracker(log, problem.Kinds())
	defer tracker.Stop()
	r := &Renewer{cfg: RenewerConfig{Log: log, Problems: tracker}, host: new(Host)}
	r.host.state.Store(&record{Authority: []byte("unusable"), Host: new(enrollment.Host), SignAt: time.Now().Add(time.Hour)})
	for _, step := range []struct {
		validIn time.Duration
		fails   bool
	}{{time.Hour, true}, {-time.Hour, false}} {
		r.notBefore.Store(new(time.Now().Add(step.validIn)))
		r.signIfDue()
		if got := tracker.LastError(problem.CredentialUpdateFailed); (got != "") != step.fails {
			t.Errorf("with a certificate that is valid in %s, the problem is %q", step.validIn, got)
		}
	}
}
