package configentry

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

func TestIntentionIDsIgnoreCase(t *testing.T) {
	const lower, upper = "aaaaaaaa-0000-4000-8000-000000000001", "AAAAAAAA-0000-4000-8000-000000000001"
	for stored, requested := range map[string]string{lower: upper, upper: upper} {
		s := newService(t)
		i := Intention{ID: stored, SourceName: "web", DestinationName: "db", Action: Allow}
		if err := s.writeIntention(t, CreateIntention, i); err != "" {
			t.Fatal(err)
		}
		i.ID, i.Action = requested, Deny
		if err := s.writeIntention(t, UpdateIntention, i); err != "" {
			t.Error(err)
		}
		found, _, err := s.OneIntention(s.Log.DB().Read(), acl.AllowAll(), &OneIntention{ID: requested})
		if err != nil || !strings.Contains(found.Text, stored) || !strings.Contains(found.Text, Deny) {
			t.Errorf("got %s, %v", found.Text, err)
		}
		if err := s.writeIntention(t, DeleteIntention, i); err != "" || Find(s.Log.DB().Read(), ServiceIntentions, "db") != nil {
			t.Errorf("the intention was not deleted: %s", err)
		}
	}
}
