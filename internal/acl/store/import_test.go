package store

import (
	"testing"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// importCommand runs an importer in a write transaction.
type importCommand struct {
	*SetPolicy // for the rest of state.Command
	load       func(*state.Tx, consulsnap.Fields) error
	fields     consulsnap.Fields
}

func (c importCommand) Apply(tx *state.Tx) (any, error) { return nil, c.load(tx, c.fields) }

func TestImportKeepsInvalidPoliciesAndAWSMethods(t *testing.T) {
	h := newFixture(t)
	for _, c := range []importCommand{
		{&SetPolicy{}, ImportPolicy, consulsnap.Fields{"ID": uuid.NewString(), "Name": "p", "Rules": `operator = "read" operator = "write"`}},
		{&SetPolicy{}, ImportAuthMethod, consulsnap.Fields{"Name": "aws", "Type": "aws-iam",
			"Config": map[string]any{"BoundIAMPrincipalARNs": []any{"arn:aws:iam::123456789012:role/web"}}}},
	} {
		if _, err := h.Log.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	az := h.resolve(h.token(Token{Grants: Grants{Policies: []Link{{Name: "p"}}}}).SecretID)
	if !az.Allow(acl.Operator, "", acl.Read) || az.Allow(acl.Operator, "", acl.Write) {
		t.Error("the more restrictive duplicate does not apply")
	}
	if _, _, err := h.loginMethod(t.Context(), "aws"); err != nil {
		t.Errorf("imported auth method: %v", err)
	}
}
