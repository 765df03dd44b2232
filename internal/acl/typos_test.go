package acl

import (
	"slices"
	"testing"

	"lictor/internal/test/kit/typos"
)

func TestTyposInRules(t *testing.T) {
	for _, clean := range []string{
		`{"key_prefix": {"": {"policy": "write"}, "a/": {"policy": "read"}},
		  "node": [{"a": [{"policy": "deny"}]}, {"b": {"policy": "read"}}],
		  "service": {"web": {"policy": "write", "intentions": "write"}}, "operator": "read"}`,
		`key_prefix "a/" { policy = "deny" }
		 service { web = [{ policy = "write", intentions = "write" }] }
		 operator = "read"`,
	} {
		typos.Check(t, clean, func(text string) ([]Rule, error) { return parsePolicy(text).rules, ValidateRules(text) })
	}
}

func TestStoredRulesKeepTheirMeaning(t *testing.T) {
	for text, validIfNew := range map[string]bool{
		`{"acl": "read",}`:                    true,
		`{"acl": "read"} // note`:             true,
		`{"acl": "read"`:                      false,
		`{"acl": "read" "operator": "write"}`: false,
		`acl = "read" operator =`:             false,
	} {
		if rules, err := ParseRules(text); err != nil || !slices.Equal(rules, []Rule{{Resource: ACL, Level: LevelRead}}) {
			t.Errorf("%s: %v, %v", text, rules, err)
		}
		if err := ValidateRules(text); (err == nil) != validIfNew {
			t.Errorf("%s as new rules: %v", text, err)
		}
	}
}
