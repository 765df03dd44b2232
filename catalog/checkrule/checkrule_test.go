package checkrule

import (
	"testing"
	"time"

	"lictor/catalog"
)

func at(second int64) time.Time { return time.Unix(second, 0) }

func TestDeregisterDelay(t *testing.T) {
	for _, c := range []struct{ after, minimum, want time.Duration }{
		{0, time.Minute, 0},
		{time.Millisecond, 0, time.Second},
		{time.Second, time.Minute, time.Minute},
		{time.Hour, time.Minute, time.Hour},
	} {
		if got := DeregisterDelay(catalog.Duration(c.after), c.minimum); got != c.want {
			t.Errorf("%s with a minimum of %s: got %s, want %s", c.after, c.minimum, got, c.want)
		}
	}
}

func TestCountdown(t *testing.T) {
	var c Countdown
	if c.Due(time.Minute, at(1000)) {
		t.Error("due without a result")
	}
	if !c.Observe(catalog.Critical, at(0)) || c.Observe(catalog.Critical, at(30)) {
		t.Error("only the first critical result starts the countdown")
	}
	if c.Due(time.Minute, at(59)) || !c.Due(time.Minute, at(60)) || c.Due(0, at(60)) {
		t.Errorf("the deadline is %s", c.Deadline(time.Minute))
	}
	if c.Observe(catalog.Warning, at(61)) || c.Running() {
		t.Error("a warning does not end the countdown")
	}
	c.Observe(catalog.Critical, at(70))
	c.Reset()
	c.Observe(catalog.Critical, at(80))
	if got := c.Deadline(time.Minute); !got.Equal(at(140)) {
		t.Errorf("the deadline after a reset is %s", got)
	}
}

func TestDeferral(t *testing.T) {
	stored := &catalog.Check{Status: catalog.Passing, Output: "a"}
	var d Deferral
	for second, step := range []struct {
		status, output string
		interval       time.Duration
		action         Action
		latest         string
		deadline       time.Time
	}{
		{catalog.Passing, "b", time.Minute, Defer, "b", at(60)},
		{catalog.Passing, "", time.Minute, Defer, "", at(60)},
		{catalog.Passing, "a", time.Minute, Skip, "a", time.Time{}},
		{catalog.Passing, "c", time.Minute, Defer, "c", at(63)},
		{catalog.Warning, "c", time.Minute, Write, "a", time.Time{}},
		{catalog.Passing, "d", 0, Write, "a", time.Time{}},
	} {
		action := d.Observe(stored, step.status, step.output, step.interval, at(int64(second)))
		if action != step.action || d.Latest(stored.Output) != step.latest || !d.Deadline().Equal(step.deadline) {
			t.Errorf("step %d: action %d, %+v", second, action, d)
		}
	}
}

func TestHeartbeatOutput(t *testing.T) {
	for own, want := range map[int]string{0: "abcd ... (captured 4 of 6 bytes)", 2: "ab ... (captured 2 of 6 bytes)", 9: "abcd ... (captured 4 of 6 bytes)"} {
		if got := HeartbeatOutput("abcdef", 4, own); got != want {
			t.Errorf("OutputMaxSize %d: got %q, want %q", own, got, want)
		}
	}
}
