package acl

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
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

func TestInvalidPoliciesAreRejectedOrFailClosed(t *testing.T) {
	for text, keepsOtherKeys := range map[string]bool{
		`key_prefx "private/" { policy = "deny" }`:                                 true,
		`{"keys": {"private/pin": {"policy": "Deny"}}}`:                            true,
		`namespace "default" { key_prefix "private/" { policy = "deny" } }`:        true,
		`key_prefix "" { policy = "write" key "private/pin" { policy = "deny" } }`: true,
		`key_prefix "private/" { policy = "write" polcy = "deny" }`:                true,
		`key_prefix "private/" { policy = "write" Policy = "deny" }`:               true,
		`key_prefix "private/" { policy = "read" policy = "write" }`:               true,
		`key_prefix "private/" { policy = "write" policy = ["deny"] }`:             true,
		`Key_Prefix "private/" { policy = "none" }`:                                true,
		`Key_Prefix "private/" { policy = "" }`:                                    true,
		`Key_Prefix = "deny"`:                                                      false,
		`{"acl": "read" "key_prefix": {"private/": {"policy": "deny"}}}`:           false,
		`{"acl": "read"} {"key_prefix": {"private/": {"policy": "deny"}}}`:         false,
		`key_prefix "private/" {`:                                                  false,
	} {
		h := newHouse(t)
		h.resolver.Defaults.AllowAll = true
		if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{Policy{Name: "new", Rules: text}}); err == nil {
			t.Errorf("%s: accepted in a new request", text)
		}
		h.storePolicy("stored", text)
		h.policy("all", `key_prefix "" { policy = "write" }`)
		az := h.resolve(h.token(Token{Grants: Grants{Policies: []Link{{Name: "stored"}, {Name: "all"}}}}).SecretID)
		if private, other := az.Allow(Key, "private/pin", Write), az.Allow(Key, "public", Write); private || other != keepsOtherKeys {
			t.Errorf("%s: private key allowed: %v, other key allowed: %v", text, private, other)
		}
	}
}

// storePolicy bypasses validation, as an old log entry does.
func (h *house) storePolicy(name, rules string) {
	h.Helper()
	if _, err := h.Log.Apply(h.Context(), &SetPolicy{Policy{ID: uuid.NewString(), Name: name, Rules: rules}}); err != nil {
		h.Fatal(err)
	}
}

func TestInvalidPolicyDoesNotTriggerDownPolicy(t *testing.T) {
	r := &Remote{Down: DownAllow, Context: t.Context(), Ask: func(context.Context, string) (*Resolution, error) {
		return &Resolution{Policies: []*Policy{{Rules: "key {"}}}, nil
	}}
	if az, err := r.Resolve(t.Context(), "secret"); err != nil || az.Allow(Key, "k", Read) {
		t.Errorf("got %v, %v; want a token without access", az, err)
	}
}

func TestLintPoliciesLogsEachPolicyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHouse(t)
		h.storePolicy("old", `keys "a" { policy = "deny" }`)
		var log strings.Builder
		go h.LintPolicies(t.Context(), slog.New(slog.NewTextHandler(&log, nil)))
		synctest.Wait()
		h.policy("new", `keys "a" { policy = "read" }`)
		synctest.Wait()
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 2 || !strings.Contains(lines[0], "policy=old") || !strings.Contains(lines[1], "policy=new") {
			t.Errorf("log:\n%s", &log)
		}
	})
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
			for _, r := range []*Ruling{ruling(t, Defaults{}, all, rule), ruling(t, Defaults{AllowAll: true}, rule)} {
				if r.Allow(resource, c.name, Write) == folds || !r.Allow(resource, "Web", Write) {
					t.Errorf("%s: wrong access to %s or Web", rule, c.name)
				}
			}
		}
		r := ruling(t, Defaults{}, fmt.Sprintf(`%s_prefix "" { policy = "deny" } %[1]s "Web" { policy = "write" }`, resource))
		if !r.Allow(resource, "Web", Write) || r.Allow(resource, "web", Read) {
			t.Errorf("%s: a grant must apply to its own spelling only", resource)
		}
	}
}

func TestExplainNamesDenyInOtherCase(t *testing.T) {
	h := newHouse(t)
	h.policy("p", `service_prefix "" { policy = "write" } service "Db" { policy = "deny" }`)
	token := h.token(Token{Grants: Grants{Policies: []Link{{Name: "p"}}}})
	for _, resource := range []string{"service", "intention"} {
		e, err := h.Explain(t.Context(), h.root, &Question{token.AccessorID, resource, "DB", "read"})
		if err != nil || e.Allowed || !strings.HasPrefix(e.Deciding, `service "Db"`) {
			t.Errorf("%s: %+v, %v", resource, e, err)
		}
	}
}
