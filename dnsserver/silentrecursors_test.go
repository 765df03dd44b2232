package dnsserver

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/tier"
)

func TestSilentRecursorsMoveLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 250 * time.Millisecond
		var s silentRecursors
		expect := func(when, want string) {
			t.Helper()
			if got := strings.Join(s.moveLast([]string{"a", "b", "c"}, timeout), ""); got != want {
				t.Errorf("%s: the order is %s, want %s", when, got, want)
			}
		}
		s.queried("a")
		expect("in a burst", "abc")
		time.Sleep(timeout)
		s.queried("a")
		s.queried("b")
		expect("one is silent", "bca")
		time.Sleep(timeout)
		expect("two are silent", "cab")
		s.responded("b")
		expect("one has recovered", "bca")
		time.Sleep(silentProbeInterval)
		expect("a probe is due", "abc")
		expect("after the probe", "bca")
		s.retain([]string{"a"})
		expect("after an unrelated reload", "bca")
		s.retain(nil)
		expect("after its removal", "abc")
	})
}

// The second recursor does not know the names of the first.
func TestPausedRecursorKeepsItsPlaceUnderLoad(t *testing.T) {
	first, _ := upstream(t, dns.RcodeSuccess)
	second, _ := upstream(t, dns.RcodeNameError)
	settings := Defaults()
	settings.Recursors, settings.RecursorTimeout = []string{first, second}, time.Hour
	s := New(Config{Settings: settings})
	defer s.Stop()
	for range maxRecursing - 1 {
		s.recursing <- struct{}{}
	}
	for pause, want := range map[time.Duration]int{59 * time.Minute: dns.RcodeSuccess, time.Hour: dns.RcodeNameError} {
		s.silent.byAddress = map[string]silence{first: {since: time.Now().Add(-pause), probed: time.Now().Add(time.Hour)}} // no probe is due
		if r := s.recurse(t.Context(), &settings, question("example.com", "A"), false); r == nil || r.Rcode != want {
			t.Errorf("after a pause of %s, got %v, want %s", pause, r, dns.RcodeToString[want])
		}
	}
}

func TestDeadFirstRecursor(t *testing.T) {
	tier.Slow(t)
	var dead atomic.Bool
	var firstQueries atomic.Int64
	first := faultyRecursor(t, func(packet []byte) []byte {
		if firstQueries.Add(1); dead.Load() {
			packet[0]++ // the server ignores a response with another ID
		}
		return packet
	})
	second, secondQueries := upstream(t, dns.RcodeSuccess)
	var log bytes.Buffer
	settings := Defaults()
	settings.Recursors, settings.RecursorTimeout = []string{first, second}, time.Second
	logger := slog.New(slog.NewTextHandler(&log, nil))
	problems := problem.NewTracker(logger, problem.Kinds())
	defer problems.Stop()
	s := New(Config{Settings: settings, Log: logger, Problems: problems})
	defer s.Stop()
	ask := func() {
		t.Helper()
		if s.recurse(t.Context(), &settings, question("example.com", "A"), false) == nil {
			t.Fatal("no recursor responded")
		}
	}

	dead.Store(true)
	for range maxRecursing/2 - 1 {
		s.recursing <- struct{}{}
	}
	ask()
	ask()
	if firstQueries.Load() != 2 {
		t.Errorf("up to half of the slots, the first recursor got %d of 2 queries", firstQueries.Load())
	}
	if strings.Count(log.String(), "subject="+first) != 1 {
		t.Errorf("the log does not name the dead recursor once:\n%s", &log)
	}
	if all := problems.List(); len(all) != 1 || all[0].Code != problem.RecursorFailed || all[0].Subject != first {
		t.Errorf("the problems are %+v, want only the dead recursor", all)
	}

	s.recursing <- struct{}{}
	dead.Store(false)
	ask() // the probe, which is due after the timeouts
	before := secondQueries.Load()
	if ask(); secondQueries.Load() != before {
		t.Error("the recovered recursor is not used under load")
	}
	if got := problems.LastError(problem.RecursorFailed); got != "" {
		t.Errorf("the problem remains: %s", got)
	}

	dead.Store(true)
	ask()
	s.silent.moveLast([]string{first}, settings.RecursorTimeout) // uses up the probe
	before = firstQueries.Load()
	if ask(); firstQueries.Load() != before {
		t.Error("above half of the slots, a query waited for the dead recursor")
	}
}

func TestRecursorByNameWithSlowLookups(t *testing.T) {
	tier.Slow(t)
	address, _ := upstream(t, dns.RcodeSuccess)
	_, port, _ := net.SplitHostPort(address)
	settings := Defaults()
	settings.Recursors, settings.RecursorTimeout = []string{"dns.example.test.:" + port}, 500*time.Millisecond
	fakenet.ResolveToLoopback(t, func() bool { time.Sleep(time.Second); return true })
	s := New(Config{Settings: settings})
	defer s.Stop()
	for attempt := 0; s.recurse(t.Context(), &settings, question("example.com", "A"), false) == nil; attempt++ {
		if attempt == 20 {
			t.Fatal("the recursor is never reached")
		}
	}
}
