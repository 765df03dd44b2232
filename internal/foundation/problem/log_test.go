package problem

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://idp/keys?key=s3cret&v=1": EOF`:           `Get "https://idp/keys": EOF`,
		`Get "https://idp/keys?key=s3 cret": EOF`:              `Get "https://idp/keys": EOF`,
		`Get "https://idp/keys?key=s3\"cret": EOF`:             `Get "https://idp/keys": EOF`,
		`Get "https://ann:p@ss@idp/keys": EOF`:                 `Get "https://idp/keys": EOF`,
		`fetch https://ann@idp?key=s3cret: status 500`:         `fetch https://idp: status 500`,
		`tried [http://a/?k=1 http://[::1]:80/?k=2], gave up`:  `tried [http://a/ http://[::1]:80/], gave up`,
		`"http://a?k=1" and "http://b?k=2"`:                    `"http://a" and "http://b"`,
		`is http://a/@b up? Ask ann@example.com, or see ?help`: `is http://a/@b up? Ask ann@example.com, or see ?help`,
		`spiffe://cluster.consul/ns/default/dc/dc1/svc/web`:    `spiffe://cluster.consul/ns/default/dc/dc1/svc/web`,
	} {
		if got := Redact(text); got != want {
			t.Errorf("Redact(%s) = %s, want %s", text, got, want)
		}
	}
}

func TestProblemOmitsURLCredentials(t *testing.T) {
	withTracker(t, func(f *fixture) {
		err := errors.New(`Get "https://ann:` + strings.Repeat("x", maxErrorBytes) + `@idp/keys?key=s3cret": EOF`)
		everySecond(defaultAfter, func() { f.Report("join", "https://idp?key=s3cret", err) })
		if p := f.List()[0]; p.Subject != "https://idp" || p.Error != `Get "https://idp/keys": EOF` || f.LastError("join") != p.Error {
			t.Errorf("problem = %+v, last error = %q", p, f.LastError("join"))
		}
		f.wantLog(`WARN msg="cannot join" problem=join subject=https://idp for=15s failures=16 error="Get \"https://idp/keys\": EOF"`)
		f.Warn(f.log, Failure{Code: "backup", Err: err}, "failed", "to", "s3://bucket?key=s3cret", "error", err)
		f.wantLog(`WARN msg=failed to=s3://bucket error="Get \"https://idp/keys\": EOF" problem=backup`)
	})
}

func TestWarnLimitsLinesBySubjectAndKey(t *testing.T) {
	withTracker(t, func(f *fixture) {
		warn := func(subject, key string) {
			f.Warn(f.log, Failure{Code: "address", Subject: subject, Err: errRefused, Every: time.Minute, Key: key}, subject+key)
		}
		warn("a", "1")
		f.wantLog("WARN msg=a1 problem=address")
		f.Report("address", "a", nil)
		everySecond(59*time.Second, func() { warn("a", "1") })
		warn("a", "2")
		warn("b", "1")
		f.wantLog("WARN msg=a2 problem=address", "WARN msg=b1 problem=address")
		if all := f.List(); len(all) != 2 || all[0].Count != 61 {
			t.Errorf("problems = %+v, want every failure of two subjects", all)
		}
		time.Sleep(time.Second)
		warn("a", "1")
		f.wantLog("WARN msg=a1 problem=address")
	})
}

func TestWarnGivesPeersOneProblem(t *testing.T) {
	withTracker(t, func(f *fixture) {
		for _, peer := range []string{"a", "b"} {
			f.Warn(f.log, Failure{Code: "address", Peer: peer, Err: errRefused, Every: time.Minute}, "refused", "from", peer)
		}
		f.wantLog("WARN msg=refused from=a problem=address")
		if all := f.List(); len(all) != 1 || all[0].Subject != "b" {
			t.Errorf("problems = %+v, want one that names the last peer", all)
		}
	})
}

func TestNilTrackerWarns(t *testing.T) {
	withTracker(t, func(f *fixture) {
		(*Tracker)(nil).Warn(f.log, Failure{Code: "address", Err: errRefused, Every: time.Minute}, "failed")
		f.wantLog("WARN msg=failed problem=address")
	})
}

func TestProblemNeedsActionLikeItsKind(t *testing.T) {
	tracker := NewTracker(nil, []Kind{{Code: "join", NeedsAction: true}, {Code: "rpc"}})
	defer tracker.Stop()
	tracker.Report("join", "", errRefused)
	tracker.Report("rpc", "", errRefused)
	if all := tracker.List(); !all[0].NeedsAction || all[1].NeedsAction {
		t.Errorf("problems = %+v, want only the first to need action", all)
	}
}
