package userevent

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

func TestLargeFilterIsRefused(t *testing.T) {
	e := Event{Name: "deploy", NodeFilter: strings.Repeat("a{1,1000}", 11)}
	if _, err := new(Service).Fire(t.Context(), acl.AllowAll(), &e); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("got %v", err)
	}
}
