package store

import (
	"slices"
	"strings"
	"testing"
)

func TestAgentTokenOfAnyNodeNameCanBeUpdated(t *testing.T) {
	h := newFixture(t)
	issued, err := h.AgentToken(t.Context(), "Web1.example.com")
	if err != nil {
		t.Fatal(err)
	}
	edit := Token{AccessorID: issued.AccessorID, Grants: issued.Grants}
	edit.Policies = []Link{{ID: h.policy("exec", `key_prefix "_rexec" { policy = "write" }`).ID}}
	updated, err := h.SetToken(t.Context(), h.root, &TokenChange{Token: edit})
	if err != nil || len(updated.Policies) != 1 || !slices.Equal(updated.NodeIdentities, issued.NodeIdentities) {
		t.Fatalf("got %+v, %v", updated, err)
	}
	edit.NodeIdentities = []NodeIdentity{{"Web2.example.com", "dc1"}}
	for name, change := range map[string]*TokenChange{"other node": {Token: edit}, "new token": {Token: Token{Grants: issued.Grants}, Create: true}} {
		if _, err := h.SetToken(t.Context(), h.root, change); err == nil || !strings.Contains(err.Error(), "invalid name") {
			t.Errorf("%s: got %v, want an invalid name", name, err)
		}
	}
}
