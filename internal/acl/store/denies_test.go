package store

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

func TestOnlyNewRulesAreRefusedForALiteralDeny(t *testing.T) {
	const rules = `key_prefix "app/" { policy = "read" } key_prefix "app/*/secret" { policy = "deny" } key "app/db/" { policy = "deny" }`
	h := newFixture(t)
	h.storePolicy("stored", rules)
	token := h.token(Token{Grants: Grants{Policies: []Link{{Name: "stored"}}}})
	if az := h.resolve(token.SecretID); !az.Allow(acl.Key, "app/port", acl.Read) || az.Allow(acl.Key, "app/db/password", acl.Read) {
		t.Error("the stored policy lost its grant, or its deny of a folder does not apply")
	}
	renamed := Policy{ID: token.Policies[0].ID, Name: "renamed", Rules: rules}
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{renamed}); err != nil {
		t.Errorf("rename: %v", err)
	}
	renamed.Rules += "\n"
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{renamed}); err == nil || !strings.Contains(err.Error(), `"app/*/secret"`) {
		t.Errorf("changed rules: got %v, want an error that names the deny", err)
	}
}

func TestDenyOfEverythingIsRefusedUnderDefaultAllow(t *testing.T) {
	h := newFixture(t)
	h.policy("closed", `key "*" { policy = "deny" }`)
	h.Defaults.AllowAll = true
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{Policy{Name: "open", Rules: `key "*" { policy = "deny" }`}}); err == nil {
		t.Error("the policy was accepted")
	}
}

func TestSelectorWithLostLettersIsRefused(t *testing.T) {
	h := newFixture(t)
	h.method("aws", "aws-iam", map[string]any{"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:role/web"}})
	rule := BindingRule{AuthMethod: "aws", BindType: "role", BindName: "staff", Selector: "entity_name != \"g\ufffdste\""}
	if _, err := h.SetBindingRule(t.Context(), h.root, &BindingRuleChange{rule}); err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("got %v", err)
	}
}
