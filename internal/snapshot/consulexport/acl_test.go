package consulexport

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/snapshot/consulsnap"
)

// The leader of a Consul secondary panics when it replicates a templated policy without variables.
func TestTemplatedPoliciesAreExportedWithVariables(t *testing.T) {
	grants := aclstore.Grants{TemplatedPolicies: []aclstore.TemplatedPolicy{{TemplateName: "builtin/dns"}}}
	exported, _ := export(t, stateOf(tableRow{"acl-tokens", &aclstore.Token{Grants: grants}}, tableRow{"acl-roles", &aclstore.Role{Grants: grants}}))
	want := []any{fields{"TemplateName": "builtin/dns", "TemplateVariables": fields{"Name": ""}}}
	for _, kind := range []consulsnap.Kind{consulsnap.Token, consulsnap.Role} {
		if diff := cmp.Diff(want, rowsOf(exported)[kind.String()][0].(fields)["TemplatedPolicies"]); diff != "" {
			t.Errorf("%s (-want +exported):\n%s", kind, diff)
		}
	}
}
