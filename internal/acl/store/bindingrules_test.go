package store

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// grantedNames lists the sorted names in a token's grants.
func grantedNames(g *Grants) string {
	var names []string
	for _, s := range g.ServiceIdentities {
		names = append(names, "service:"+s.ServiceName)
	}
	for _, n := range g.NodeIdentities {
		names = append(names, "node:"+n.NodeName)
	}
	for _, p := range g.Policies {
		names = append(names, "policy:"+p.Name)
	}
	for _, p := range g.TemplatedPolicies {
		names = append(names, p.TemplateName+":"+p.TemplateVariables.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestBindNamesFromClaims(t *testing.T) {
	const refused = ""
	i := newIssuer(t)
	for name, c := range map[string]struct {
		rule BindingRule
		team any // nil is a missing claim
		want string
	}{
		"capitals in a service":  {BindingRule{BindType: "service", BindName: "${value.team}"}, "OPS", "service:base service:ops"},
		"capitals in a node":     {BindingRule{BindType: "node", BindName: "${value.team}"}, "OPS", "node:ops service:base"},
		"capitals in a policy":   {BindingRule{BindType: "policy", BindName: "Team-${value.team}"}, "OPS", "policy:team-ops service:base"},
		"look-alike letter":      {BindingRule{BindType: "service", BindName: "${value.team}"}, "\u212aafka", refused},
		"missing in a role":      {BindingRule{BindType: "role", BindName: "team-${value.team}"}, nil, "service:base"},
		"missing in a policy":    {BindingRule{BindType: "policy", BindName: "team-${value.team}"}, nil, "service:base"},
		"missing in a service":   {BindingRule{BindType: "service", BindName: "web${value.team}"}, nil, "service:base service:web"},
		"missing role name":      {BindingRule{BindType: "role", BindName: "${value.team}"}, nil, refused},
		"missing policy name":    {BindingRule{BindType: "policy", BindName: "${value.team}"}, nil, refused},
		"missing service suffix": {BindingRule{BindType: "service", BindName: "web-${value.team}"}, nil, refused},
		"missing node name":      {BindingRule{BindType: "node", BindName: "${value.team}"}, nil, refused},
		"empty role name":        {BindingRule{BindType: "role", BindName: "${value.team}"}, "", "service:base"},
		"missing in a selector":  {BindingRule{BindType: "service", BindName: "web", Selector: `value.team == ""`}, nil, "service:base"},
		"capitals in a selector": {BindingRule{BindType: "service", BindName: "web", Selector: `value.team == ops`}, "OPS", "service:base"},
		"capitals in a template": {BindingRule{BindType: "templated-policy", BindName: "builtin/node", BindVars: &TemplateVariables{"${value.team}"}},
			"OPS", "builtin/node:ops service:base"},
		"missing in a template": {BindingRule{BindType: "templated-policy", BindName: "builtin/node", BindVars: &TemplateVariables{"${value.team}"}},
			nil, refused},
	} {
		h := newFixture(t)
		h.policy("team-ops", "")
		h.method("m", "jwt", map[string]any{"JWTValidationPubKeys": i.pem(), "ClaimMappings": map[string]string{"team": "team"}})
		h.rule("m", "", "service", "base")
		c.rule.AuthMethod = "m"
		if _, err := h.SetBindingRule(t.Context(), h.root, &BindingRuleChange{c.rule}); err != nil {
			t.Fatal(name, err)
		}
		token, err := h.Login(t.Context(), nil, &Login{AuthMethod: "m", BearerToken: i.sign(jwt.MapClaims{"iat": time.Now().Unix(), "team": c.team})})
		got := refused
		if err == nil {
			got = grantedNames(&token.Grants)
		}
		if got != c.want || (err != nil && !strings.Contains(err.Error(), "cannot compute")) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

// consul-k8s deletes the token of a pod only if it has exactly one service identity.
func TestLoginGrantsEachOnce(t *testing.T) {
	h, i := newFixture(t), newIssuer(t)
	h.method("m", "jwt", map[string]any{"JWTValidationPubKeys": i.pem()})
	var rules []BindingRule
	for _, name := range []string{"a", "b"} {
		h.policy(name, "")
		if _, err := h.SetRole(t.Context(), h.root, &RoleChange{Role{Name: name}}); err != nil {
			t.Fatal(err)
		}
		for _, kind := range []string{"service", "node", "policy", "role"} {
			rules = append(rules, BindingRule{BindType: kind, BindName: name})
		}
		for _, template := range []string{"builtin/node", "builtin/service"} {
			rules = append(rules, BindingRule{BindType: "templated-policy", BindName: template, BindVars: &TemplateVariables{name}})
		}
	}
	for _, rule := range slices.Concat(rules, rules) {
		rule.AuthMethod = "m"
		if _, err := h.SetBindingRule(t.Context(), h.root, &BindingRuleChange{rule}); err != nil {
			t.Fatal(err)
		}
	}
	token, err := h.Login(t.Context(), nil, &Login{AuthMethod: "m", BearerToken: i.sign(jwt.MapClaims{"iat": time.Now().Unix()})})
	if err != nil {
		t.Fatal(err)
	}
	const want = "builtin/node:a builtin/node:b builtin/service:a builtin/service:b node:a node:b policy:a policy:b service:a service:b"
	if got := grantedNames(&token.Grants); got != want || len(token.Roles) != 2 {
		t.Errorf("got %q and the roles %v, want %q and two roles", got, token.Roles, want)
	}
}
