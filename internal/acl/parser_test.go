package acl

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestEquivalentPolicySpellings(t *testing.T) {
	want := []Rule{{Key, true, "Private/", LevelDeny}, {Resource: Operator, Level: LevelRead}}
	for _, text := range []string{
		`Key_Prefix "Private/" { POLICY = "Deny" } Operator = "Read"`,
		`KEY_PREFIX = [{ "Private/" = { Policy = "deny" } }], operator = "READ"`,
		`{"Key_Prefix": {"Private/": {"Policy": "DENY"}}, "Operator": "read"}`,
		`{"key_prefix": [{"Private/": [{"policy": "deny"}]}], "operator": "read",}`,
		"# deny " + strings.Repeat("{", 20) + "\r\nkey_prefix \"Private/\" { policy = \"deny\" }\r\noperator = \"read\" /* deny */",
	} {
		if p := parsePolicy(text); p.err != nil || len(p.warnings) > 0 || !slices.Equal(p.rules, want) {
			t.Errorf("%s: %+v", text, p)
		}
	}
}

func TestIgnoredPolicyPartsWarn(t *testing.T) {
	for text, want := range map[string]string{
		`nonsense "a" { policy = "read" }`:                     `"nonsense" "a"`,
		`key "a" { policy = "write" sentinel { code = "x" } }`: `"sentinel"`,
		`node "a" { policy = "write" intentions = "deny" }`:    "only service rules",
		`identity "a" { policy = "deny" }`:                     "workload identities",
		`namespace "n" { acl = "write" }`:                      `"namespace"`,
		`operator = ""`:                                        "operator is empty",
		`{"operator": null}`:                                   "operator is empty",
		`{"key": {"a": []}}`:                                   "is empty",
		`acl = "read" operator =`:                              "syntax error",
		`{"acl": "read" "operator": "read"}`:                   "syntax error",
		`acl = "read"` + strings.Repeat(" ", largeRules):       "split the policy",
	} {
		if p := parsePolicy(text); p.err != nil || len(p.warnings) != 1 || !strings.Contains(p.warnings[0], want) {
			t.Errorf("%.80s: %+v, want a warning with %s", text, p, want)
		}
	}
}

func TestRulesRestrictNamesInAnyCase(t *testing.T) {
	for resource, folds := range map[Resource]bool{Agent: true, Node: true, Query: true, Service: true, Session: true, Key: false, Event: false} {
		for _, c := range []struct{ rule, name string }{
			{` "db" { policy = "deny" }`, "DB"},
			{` "DB" { policy = "deny" }`, "db"},
			{` "db" { policy = "read" }`, "Db"},
			{`_prefix "Db-" { policy = "deny" }`, "dB-1"},
		} {
			rule := string(resource) + c.rule
			all := fmt.Sprintf(`%s_prefix "" { policy = "write" }`, resource)
			for _, r := range []*PolicySet{policySet(t, Defaults{}, all, rule), policySet(t, Defaults{AllowAll: true}, rule)} {
				if r.Allow(resource, c.name, Write) == folds || !r.Allow(resource, "Web", Write) {
					t.Errorf("%s: wrong access to %s or Web", rule, c.name)
				}
			}
		}
		r := policySet(t, Defaults{}, fmt.Sprintf(`%s_prefix "" { policy = "deny" } %[1]s "Web" { policy = "write" }`, resource))
		if !r.Allow(resource, "Web", Write) || r.Allow(resource, "web", Read) {
			t.Errorf("%s: a grant must apply to its own spelling only", resource)
		}
	}
}

func TestWarningsAboutLiteralNames(t *testing.T) {
	for text, want := range map[string]string{
		`key_prefix "app/secret/*" { policy = "deny" }`:        "",
		`{"key": {"*": {"policy": "read"}}}`:                   "literal *",
		`node_prefix "db-*" { policy = "deny" }`:               "",
		`agent "*" { policy = "deny" }`:                        "",
		`service "*" { policy = "write" }`:                     "literal *",
		`service "*" { policy = "deny" intentions = "read" }`:  "only to the intentions",
		`service "*" { policy = "read" intentions = "Deny" }`:  "only to the intentions",
		`service "a*" { policy = "read" intentions = "read" }`: "literal *",
		`key_prefix "/app/secret/" { policy = "deny" }`:        "",
		`key "/app" { policy = "read" }`:                       "start with a slash",
		`service "*" { policy = "read" intentions = "write" }`: "",
		`key_prefix "app/secret/" { policy = "deny" }`:         "",
		`key_prefix "" { policy = "deny" }`:                    "",
		`event "/deploy" { policy = "deny" }`:                  "",
	} {
		got := strings.Join(RuleWarnings(text), "\n")
		if err := ValidateRules(text); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}
