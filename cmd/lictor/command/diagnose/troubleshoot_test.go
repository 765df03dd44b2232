package diagnose

import (
	"testing"
)

func TestDistance(t *testing.T) {
	for _, x := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "abc", 3}, {"web", "wep", 1}, {"kitten", "sitting", 3}, {"ab", "ba", 2}, {"same", "same", 0}} {
		if got := distance(x.a, x.b); got != x.want {
			t.Errorf("%q, %q: %d, want %d", x.a, x.b, got, x.want)
		}
	}
}

func TestHostOf(t *testing.T) {
	for address, want := range map[string]string{"https://a:8501/x": "a", "a": "a", "[fd00::5]:8500": "fd00::5", "http://fd00::5:8500": "fd00::5"} {
		if got := hostOf(address); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}
