package ca

import (
	"testing"
	"testing/synctest"
	"time"
)

// A holder renews a certificate as an agent does. Its clock is that of the synctest bubble.
type holder struct {
	Schedule
	signer   time.Duration // how far the signer's clock is ahead
	requests []time.Time
	accepted int
}

func (h *holder) request() {
	now := time.Now().Add(h.signer)
	h.requests = append(h.requests, time.Now())
	if h.Accept(now.Add(-clockSkew), now.Add(leafTTL)) == nil {
		h.accepted++
	}
}

// run calls check before and after each request, until d has passed.
func (h *holder) run(d time.Duration, check func()) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(h.NextCheck(), time.Until(end)))
		if check(); h.Until() <= 0 {
			h.request()
			check()
		}
	}
}

// validAt returns a check that the certificate is valid by a clock that is ahead by offset.
func (h *holder) validAt(t *testing.T, offset time.Duration) func() {
	return func() {
		if now := time.Now().Add(offset); !within(now, h.notBefore, h.notAfter) {
			t.Fatalf("at %s, the certificate is valid from %s to %s", now, h.notBefore, h.notAfter)
		}
	}
}

func TestScheduleRenewsAfterHalfTheLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &holder{}
		h.request()
		h.run(30*24*time.Hour, h.validAt(t, 0))
		for i, at := range h.requests[1:] {
			if d := at.Sub(h.requests[i]); d < 36*time.Hour || d > 48*time.Hour+time.Minute {
				t.Errorf("renewed after %s", d)
			}
		}
	})
}

func TestScheduleReplacesMisdatedCertificate(t *testing.T) {
	for _, signer := range []time.Duration{9 * time.Hour, -120 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			h := &holder{signer: signer}
			h.request()
			h.run(2*time.Hour, func() {})
			if h.accepted != 1 || len(h.requests) < 12 {
				t.Errorf("%d requests, of which %d were accepted", len(h.requests), h.accepted)
			}
			for i, at := range h.requests[1:] {
				if d, limit := at.Sub(h.requests[i]), min(time.Minute<<i, 10*time.Minute); d < limit/2 || d > limit {
					t.Errorf("attempt %d came after %s", i+1, d)
				}
			}
			h.signer = 0
			h.run(10*time.Minute, func() {})
			h.run(100*time.Hour, h.validAt(t, 0))
		})
	}
}

func TestScheduleKeepsValidCertificate(t *testing.T) {
	for _, signer := range []time.Duration{5 * time.Minute, 9 * time.Hour, 120 * time.Hour, -120 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			h := &holder{}
			h.request()
			h.signer = signer
			h.run(71*time.Hour, h.validAt(t, 0))
			h.signer = 0
			h.run(100*time.Hour, h.validAt(t, 0))
		})
	}
}

// The signer's clock is the true one here.
func TestScheduleOfAgentWithWrongClock(t *testing.T) {
	for _, signer := range []time.Duration{70 * time.Second, 5 * time.Minute, 9 * time.Hour, 30 * time.Hour, 120 * time.Hour, -50 * time.Hour, -120 * time.Hour} {
		for _, restart := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				h := &holder{signer: signer}
				h.request()
				h.run(35*time.Hour, h.validAt(t, signer))
				if restart {
					h.Schedule = RestoredSchedule(h.notBefore, h.notAfter)
					h.request()
				}
				h.run(200*time.Hour, h.validAt(t, signer))
				if h.accepted > 12 {
					t.Errorf("with an offset of %s, the certificate changed %d times", signer, h.accepted)
				}
			})
		}
	}
}

// The corrected signer's certificates are misdated too, by the agent's clock.
func TestSlowAgentRecoversFromWrongSigner(t *testing.T) {
	for _, signer := range []time.Duration{9 * time.Hour, -120 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			h := &holder{signer: signer}
			h.request()
			h.run(time.Hour, func() {})
			h.signer = 5 * time.Minute
			h.run(10*time.Minute, func() {})
			h.run(100*time.Hour, h.validAt(t, h.signer))
		})
	}
}

func TestRestoredSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for elapsed, due := range map[time.Duration]bool{-time.Hour: true, 35 * time.Hour: false, 49 * time.Hour: true} {
			start := time.Now().Add(-elapsed)
			if s := RestoredSchedule(start, start.Add(leafTTL)); (s.Until() <= 0) != due {
				t.Errorf("after %s, it is due in %s", elapsed, s.Until())
			}
		}
		start := time.Now().Add(-49 * time.Hour)
		h := &holder{Schedule: RestoredSchedule(start, start.Add(leafTTL)), signer: 9 * time.Hour}
		if h.request(); h.accepted > 0 {
			t.Error("a misdated certificate replaced a valid one")
		}
	})
}

// A root rotation does not wait for the backoff of a wrong clock, but repeating the call does not defeat it either.
func TestRenewWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &holder{}
		h.request()
		h.signer = 9 * time.Hour
		for range 10 {
			h.RenewWithin(0)
			h.run(time.Second, h.validAt(t, 0))
		}
		if len(h.requests) != 2 {
			t.Errorf("%d requests", len(h.requests))
		}
		h = &holder{signer: 9 * time.Hour}
		h.run(time.Hour, func() {})
		h.RenewWithin(time.Second)
		if h.run(2*time.Second, func() {}); h.accepted != 2 {
			t.Errorf("accepted %d certificates", h.accepted)
		}
	})
}

func TestScheduleRetriesWhenTheKeptCertificateEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &holder{}
		h.request()
		end := h.notAfter
		h.signer = 3 * time.Minute
		h.run(time.Until(end)+time.Second, func() {})
		if h.accepted != 2 || !h.requests[len(h.requests)-1].Equal(end) {
			t.Errorf("accepted %d certificates, with the last request at %s and the end at %s", h.accepted, h.requests[len(h.requests)-1], end)
		}
	})
}
