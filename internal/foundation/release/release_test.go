package release

import "testing"

func TestAtLeast(t *testing.T) {
	ascending := []string{"", "0.1.0", "0.4.0", "0.4.1", "0.10.0", "1.0.0"}
	for i, version := range ascending {
		for j, minimum := range ascending {
			if got := AtLeast(version, minimum); got != (i >= j) {
				t.Errorf("AtLeast(%q, %q) = %t", version, minimum, got)
			}
		}
	}
}

func TestMalformedVersionIsOlderThanEveryRelease(t *testing.T) {
	for _, version := range []string{"9", "9.9", "9.9.9.9", "v9.9.9", "9.-1.0", "9.9.9-dev", "99999999999.0.0"} {
		if Valid(version) || AtLeast(version, "0.1.0") {
			t.Errorf("%q was accepted", version)
		}
	}
}
