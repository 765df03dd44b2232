package auth

import (
	"strings"
	"testing"
)

func TestLargeSelectorIsRefusedButStoredOneStillMatches(t *testing.T) {
	selector := `serviceaccount.name matches "` + strings.Repeat("a{0,1000}", 11) + `web"`
	if err := CheckSelector("kubernetes", selector); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("new rule: %v", err)
	}
	if ok, err := matcher(kubernetesFields{ServiceAccount{Name: "web"}})(selector); !ok || err != nil {
		t.Errorf("stored rule: %t, %v", ok, err)
	}
}
