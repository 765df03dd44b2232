package consulwire

import (
	"testing"

	aclstore "lictor/internal/acl/store"
)

// Consul stores a link's ID as the client spelled it, but Lictor finds policies and roles by their lower-case IDs.
func TestLinksFromConsulAreLowerCase(t *testing.T) {
	const upper, lower = "AAAAAAAA-0000-4000-8000-000000000001", "aaaaaaaa-0000-4000-8000-000000000001"
	token := (&ACLToken{Grants: aclstore.Grants{Policies: []aclstore.Link{{ID: upper}}, Roles: []aclstore.Link{{ID: upper}}}}).Stored()
	role := (&ACLRole{Policies: []aclstore.Link{{ID: upper}}}).Stored()
	for _, link := range []aclstore.Link{token.Policies[0], token.Roles[0], role.Policies[0]} {
		if link.ID != lower {
			t.Errorf("got link %q, want %q", link.ID, lower)
		}
	}
}
