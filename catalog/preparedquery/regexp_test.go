package preparedquery

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

func TestLargeRegexpIsRefusedButStillAppliesFromTheLog(t *testing.T) {
	k := newManager(t)
	q := Query{Name: "geo-", Service: Service{Service: "web"}}
	q.Template.Type, q.Template.Regexp = PrefixMatch, strings.Repeat("a{1,1000}", 11)
	if _, err := k.Create(t.Context(), acl.AllowAll(), &Set{Query: q}); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("new query: %v", err)
	}
	q.ID = "11111111-2222-3333-4444-555555555555"
	if _, err := k.Log.Apply(t.Context(), &Set{Query: q}); err != nil {
		t.Fatal(err)
	}
	if got := k.run(t, "geo-x").Service; got != "web" {
		t.Errorf("stored query resolves to %q", got)
	}
}
