package store

import (
	"strings"
	"testing"
)

func TestLinkToDeletedPolicyIsRefusedByName(t *testing.T) {
	h := newFixture(t)
	p := h.policy("web-read", "")
	byID := func() Grants { return Grants{Policies: []Link{{ID: p.ID}}} }
	role, err := h.SetRole(t.Context(), h.root, &RoleChange{Role{Name: "web", Grants: byID()}})
	if err != nil {
		t.Fatal(err)
	}
	token := h.token(Token{Grants: byID()})
	if _, err := h.DeletePolicy(t.Context(), h.root, &ByID{ID: p.ID}); err != nil {
		t.Fatal(err)
	}
	_, newRole := h.SetRole(t.Context(), h.root, &RoleChange{Role{Name: "new", Grants: Grants{Policies: []Link{{ID: p.ID, Name: p.Name}}}}})
	_, oldRole := h.SetRole(t.Context(), h.root, &RoleChange{Role{ID: role.ID, Name: "web", Grants: byID()}})
	_, oldToken := h.SetToken(t.Context(), h.root, &TokenChange{Token: Token{AccessorID: token.AccessorID, Grants: byID()}})
	want := `No such ACL policy with ID "` + p.ID + `": the policy "web-read" may have been deleted`
	for name, err := range map[string]error{"new role": newRole, "stored role": oldRole, "stored token": oldToken} {
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
