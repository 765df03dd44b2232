package store

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

const rulesWithHiddenDeny = "key_prefix \"app/\" { policy = \"read\" }\r# not the secrets\rkey_prefix \"app/secret/\" { policy = \"Deny\" }\r"

func TestNewPolicyMustNotLoseDenyToCarriageReturn(t *testing.T) {
	for text, want := range map[string]struct{ refused, warned bool }{
		rulesWithHiddenDeny: {true, true},
		strings.ReplaceAll(rulesWithHiddenDeny, "\r", "\r\n"):        {},
		"key \"a\" { policy = \"deny\" }\r# end\r":                   {},
		"# old\r# key \"a\" { policy = \"deny\" }\r":                 {},
		"# lists\rkey \"denylist\" { policy = \"read\" } # \"deny\"": {warned: true},
	} {
		h := newFixture(t)
		_, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{Policy{Name: "new", Rules: text}})
		if (err != nil) != want.refused || (err != nil && !strings.Contains(err.Error(), "carriage return")) {
			t.Errorf("%q: got %v, want refused = %v", text, err, want.refused)
		}
		if warnings := acl.RuleWarnings(text); (len(warnings) > 0) != want.warned {
			t.Errorf("%q: got the warnings %q", text, warnings)
		}
	}
}

func TestStoredPolicyWithHiddenDenyKeepsItsMeaning(t *testing.T) {
	h := newFixture(t)
	h.storePolicy("stored", rulesWithHiddenDeny)
	token := h.token(Token{Grants: Grants{Policies: []Link{{Name: "stored"}}}})
	renamed := Policy{ID: token.Policies[0].ID, Name: "renamed", Rules: rulesWithHiddenDeny}
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{renamed}); err != nil {
		t.Errorf("rename: %v", err)
	}
	if !h.resolve(token.SecretID).Allow(acl.Key, "app/secret/db", acl.Read) {
		t.Error("the stored policy grants less than before")
	}
	if err := acl.ValidateRules(rulesWithHiddenDeny); err != nil {
		t.Errorf("lictor upgrade check would report a syntax error: %v", err)
	}
	renamed.Rules += "\n"
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{renamed}); err == nil {
		t.Error("changed rules were accepted with the hidden deny")
	}
}
