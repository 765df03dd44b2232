package enroll

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/enrollment"
)

// Each synctest bubble starts at the same time, so the second has a clock that is two hours behind.
func TestRenewalScheduleSurvivesAWrongClock(t *testing.T) {
	const lifetime = time.Hour
	var ahead *record
	synctest.Test(t, func(*testing.T) {
		f := newFounding()
		f.Authority.Settings.Lifetime = lifetime
		time.Sleep(2 * time.Hour)
		key, csr, _ := enrollment.NewKey()
		ahead = must(new(record).renewed(must(f.Response("127.0.0.1", csr)), key))
	})
	synctest.Test(t, func(t *testing.T) {
		r := &Renewer{host: new(Host), cluster: Cluster{Connected: func() bool { return true }}}
		r.notBefore.Store(&must(ahead.credentials()).Pair.Leaf.NotBefore)
		if r.host.state.Store(ahead); !r.isDue() {
			t.Error("no renewal is due after the clock was set back")
		}
		slow := must(ahead.renewed(&ahead.Response, ahead.Key))
		if r.host.state.Store(slow); r.isDue() || time.Until(slow.RenewAt) > lifetime/2 {
			t.Errorf("with a slow clock, the renewal is due at once or too late: in %s", time.Until(slow.RenewAt))
		}
	})
}
