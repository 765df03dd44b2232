package balance

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/mesh/configentry"
)

// fail reports n failures, and returns the result of the last report.
func fail(i *Instance, n int) (ejected bool) {
	for range n {
		ejected = i.Report(true)
	}
	return ejected
}

func eject(t *testing.T, i *Instance) {
	t.Helper()
	if !fail(i, 5) {
		t.Fatalf("the fifth failure did not eject %s", i.Address)
	}
}

func countEjected(b *Balancer) (n int) {
	for _, i := range b.instances {
		if i.isEjected() {
			n++
		}
	}
	return n
}

// ejectionTime ejects the only instance of b, and waits until Pick returns it again.
func ejectionTime(t *testing.T, b *Balancer) time.Duration {
	t.Helper()
	start := time.Now()
	eject(t, b.instances[0])
	for b.Pick(Key{}, nil, false) == nil {
		if b.instances[0].Report(true) {
			t.Fatal("a late failure ejected the instance again")
		}
		time.Sleep(time.Second)
	}
	return time.Since(start)
}

func TestOnlyConsecutiveFailuresEject(t *testing.T) {
	b := seeded(weighted(1, 1), "", &configentry.PassiveHealth{MaxFailures: 3})
	i := b.instances[0]
	if fail(i, 2) || i.Report(false) || fail(i, 2) {
		t.Fatal("ejected after two consecutive failures")
	}
	if !i.Report(true) {
		t.Fatal("not ejected after three consecutive failures")
	}
	checkShares(t, b, nil, 0, 1)
}

func TestEjectionTimes(t *testing.T) {
	seconds := func(n time.Duration) configentry.Nanoseconds { return configentry.Nanoseconds(n * time.Second) }
	for name, c := range map[string]struct {
		check *configentry.PassiveHealth
		want  []time.Duration // seconds
	}{
		"defaults":        {nil, []time.Duration{30, 60, 90, 120, 150, 180, 210, 240, 270, 300, 300}},
		"whole intervals": {&configentry.PassiveHealth{Interval: seconds(4), BaseEjectionTime: new(seconds(3))}, []time.Duration{4, 8, 12, 12, 16}},
		"limit":           {&configentry.PassiveHealth{BaseEjectionTime: new(seconds(200))}, []time.Duration{200, 300, 300}},
		"long base time":  {&configentry.PassiveHealth{BaseEjectionTime: new(seconds(400))}, []time.Duration{400, 400}},
		"long interval":   {&configentry.PassiveHealth{Interval: math.MaxInt64}, []time.Duration{300, 300}},
		"invalid values":  {&configentry.PassiveHealth{Interval: -1, BaseEjectionTime: new(seconds(0))}, []time.Duration{30, 60}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := seeded(weighted(1), "", c.check)
			var got []time.Duration
			for range c.want {
				got = append(got, ejectionTime(t, b)/time.Second)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: ejected for %d seconds, want %d", name, got, c.want)
			}
		})
	}
}

func TestHealthyIntervalsShortenTheNextEjection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := seeded(weighted(1), "", nil)
		for range 4 {
			ejectionTime(t, b)
		}
		time.Sleep(25 * time.Second)
		if got := ejectionTime(t, b); got != 90*time.Second {
			t.Errorf("after two healthy intervals: %v, want 1m30s", got)
		}
		time.Sleep(time.Hour)
		if got := ejectionTime(t, b); got != 30*time.Second {
			t.Errorf("after a healthy hour: %v, want 30s", got)
		}
	})
}

func TestEjectionLimits(t *testing.T) {
	for _, c := range []struct {
		instances int
		check     configentry.PassiveHealth
		min, max  int
	}{
		{3, configentry.PassiveHealth{}, 1, 1},
		{29, configentry.PassiveHealth{}, 2, 2},
		{4, configentry.PassiveHealth{MaxEjectionPercent: new(uint32(0))}, 0, 0},
		{4, configentry.PassiveHealth{MaxEjectionPercent: new(uint32(50))}, 2, 2},
		{4, configentry.PassiveHealth{MaxEjectionPercent: new(uint32(100))}, 4, 4},
		{4, configentry.PassiveHealth{EnforcingConsecutive5xx: new(uint32(0))}, 0, 0},
		{200, configentry.PassiveHealth{EnforcingConsecutive5xx: new(uint32(25)), MaxEjectionPercent: new(uint32(100))}, 35, 65},
	} {
		b := seeded(weighted(slices.Repeat([]float64{1}, c.instances)...), "", &c.check)
		for _, i := range b.instances {
			fail(i, 5)
		}
		if got := countEjected(b); got < c.min || got > c.max {
			t.Errorf("%+v: %d of %d instances are ejected, want %d to %d", b.ejection, got, c.instances, c.min, c.max)
		}
	}
}

func TestAnInstanceThatLeftDoesNotCountAsEjected(t *testing.T) {
	first := seeded(weighted(1, 1, 1), "", nil)
	eject(t, first.instances[2])
	second := New(first, weighted(1), nil, nil)
	if fail(first.instances[1], 5) {
		t.Error("ejected an instance that left")
	}
	eject(t, second.instances[0])
}

func TestChangingTheCheckEndsEjections(t *testing.T) {
	first := seeded(weighted(1, 1), "", nil)
	eject(t, first.instances[0])
	second := New(first, weighted(1, 1), nil, &configentry.PassiveHealth{MaxEjectionPercent: new(uint32(0))})
	if fail(first.instances[0], 5) {
		t.Error("the old check still applies")
	}
	checkShares(t, second, nil, 0.5, 0.5)
}

func TestSilentNeedsAnotherInstanceThatAnswers(t *testing.T) {
	b := New(nil, []Endpoint{{"a", 1}, {"b", 1}}, nil, nil)
	frozen, other := b.instances[0], b.instances[1]
	frozen.Report(false)
	began := frozen.Begin()
	if frozen.Silent(began) {
		t.Error("silent although no other instance has answered, as with long polls")
	}
	other.Report(false)
	if !frozen.Silent(began) {
		t.Error("not silent although only the other instance answers")
	}
	frozen.Report(false)
	other.Report(false)
	if frozen.Silent(began) {
		t.Error("silent although it has answered since the request began")
	}
}
