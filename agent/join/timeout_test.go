package join

import (
	"testing"
	"time"
)

func TestOnlyGoogleCloudGetsMoreThanAMinute(t *testing.T) {
	for entry, want := range map[string]time.Duration{
		"provider=gce tag_value=consul":   5 * time.Minute,
		`tag_value=consul provider="gce"`: 5 * time.Minute,
		"provider=aws tag_value=gce":      time.Minute,
	} {
		if got := timeoutOf(entry); got != want {
			t.Errorf("%s: got %s, want %s", entry, got, want)
		}
	}
}
