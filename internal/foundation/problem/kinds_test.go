package problem

import (
	"errors"
	"log/slog"
	"regexp"
	"testing"
)

func TestKindsAreConsistent(t *testing.T) {
	earlier := map[Code]Kind{}
	destructive := regexp.MustCompile(`(?i)(empty|delete|wipe|remove)( its| the)? data|raft recover`)
	for _, k := range Kinds() {
		if _, repeated := earlier[k.Code]; repeated || !regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`).MatchString(string(k.Code)) {
			t.Errorf("code %q is repeated or malformed", k.Code)
		}
		if k.Summary == "" || k.Advice == "" {
			t.Errorf("%s needs a summary and advice", k.Code)
		}
		if destructive.MatchString(k.Advice) {
			t.Errorf("the advice of %s discards data whatever the error is: use WithAdvice", k.Code)
		}
		for _, code := range k.Causes {
			if cause, ok := earlier[code]; !ok {
				t.Errorf("%s must follow its cause %s", k.Code, code)
			} else if k.NeedsAction && !cause.NeedsAction {
				t.Errorf("%s would hide the alert for %s", code, k.Code)
			}
		}
		earlier[k.Code] = k
	}
}

// The invalid certificate may be that of another port, such as HTTPS.
func TestInvalidCertificateDoesNotHideUnreachableServers(t *testing.T) {
	tracker := NewTracker(slog.New(slog.DiscardHandler), Kinds())
	defer tracker.Stop()
	tracker.Report(CertificateInvalid, "", errors.New("tls.https.cert_file: the certificate expired"))
	tracker.Report(RPCFailed, "a", errors.New("connection refused"))
	tracker.Report(RemoteRPCFailed, "b", errors.New("connection refused"))
	all := tracker.List()
	if len(all) != 3 || all[1].CausedBy != "" || all[2].CausedBy != "" {
		t.Errorf("problems: %+v", all)
	}
}

func TestMissingLeaderPrecedesItsConsequences(t *testing.T) {
	tracker := NewTracker(slog.New(slog.DiscardHandler), Kinds())
	defer tracker.Stop()
	for _, code := range []Code{JoinIncomplete, MemberFlapping, AgentSuspected, SyncDelayed, NoLeader} {
		tracker.Report(code, "", errors.New("failed"))
	}
	if all := tracker.List(); len(all) != 5 || all[0].Code != NoLeader {
		t.Errorf("problems: %+v", all)
	}
}

func TestAdviceFollowsTheLastError(t *testing.T) {
	tracker := NewTracker(slog.New(slog.DiscardHandler), []Kind{{Code: JoinFailed, Advice: "usual"}})
	defer tracker.Stop()
	for _, step := range []struct {
		err  error
		want string
	}{{errors.Join(WithAdvice(errors.New("failed"), "specific")), "specific"}, {errors.New("failed"), "usual"}} {
		tracker.Report(JoinFailed, "", step.err)
		if p := tracker.List()[0]; p.Advice != step.want || p.Error != "failed" {
			t.Errorf("got %+v, want the advice %q", p, step.want)
		}
	}
}
