package store

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"

	"lictor/internal/acl"
)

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
		h := newFixture(t)
		h.resolver.Defaults.AllowAll = true
		if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{Policy{Name: "new", Rules: text}}); err == nil {
			t.Errorf("%s: accepted in a new request", text)
		}
		h.storePolicy("stored", text)
		h.policy("all", `key_prefix "" { policy = "write" }`)
		az := h.resolve(h.token(Token{Grants: Grants{Policies: []Link{{Name: "stored"}, {Name: "all"}}}}).SecretID)
		if private, other := az.Allow(acl.Key, "private/pin", acl.Write), az.Allow(acl.Key, "public", acl.Write); private || other != keepsOtherKeys {
			t.Errorf("%s: private key allowed: %v, other key allowed: %v", text, private, other)
		}
	}
}

// storePolicy bypasses validation, as an old log entry does.
func (h *fixture) storePolicy(name, rules string) {
	h.Helper()
	if _, err := h.Log.Apply(h.Context(), &SetPolicy{Policy{ID: uuid.NewString(), Name: name, Rules: rules}}); err != nil {
		h.Fatal(err)
	}
}

func TestInvalidPolicyDoesNotTriggerDownPolicy(t *testing.T) {
	r := &RemoteResolver{Down: acl.DownAllow, Context: t.Context(), Fetch: func(context.Context, string) (*Resolution, error) {
		return &Resolution{Policies: []*Policy{{Rules: "key {"}}}, nil
	}}
	if az, err := r.Resolve(t.Context(), "secret"); err != nil || az.Allow(acl.Key, "k", acl.Read) {
		t.Errorf("got %v, %v; want a token without access", az, err)
	}
}

func TestLintPoliciesLogsEachPolicyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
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

func TestExplainNamesDenyInOtherCase(t *testing.T) {
	h := newFixture(t)
	h.policy("p", `service_prefix "" { policy = "write" } service "Db" { policy = "deny" }`)
	token := h.token(Token{Grants: Grants{Policies: []Link{{Name: "p"}}}})
	for _, resource := range []string{"service", "intention"} {
		e, err := h.Explain(t.Context(), h.root, &ExplainRequest{token.AccessorID, resource, "DB", "read"})
		if err != nil || e.Allowed || !strings.HasPrefix(e.Deciding, `service "Db"`) {
			t.Errorf("%s: %+v, %v", resource, e, err)
		}
	}
}

// The built-in policies grant full and read-only access.
func TestBuiltInPolicies(t *testing.T) {
	all, read := acl.NewPolicySet(sources(builtin()[:1]), acl.Defaults{}), acl.NewPolicySet(sources(builtin()[1:]), acl.Defaults{})
	for _, resource := range []acl.Resource{acl.ACL, acl.Agent, acl.Event, acl.Intention, acl.Key, acl.Keyring, acl.Mesh, acl.Node, acl.Operator, acl.Peering, acl.Query, acl.Service, acl.Session} {
		if !all.Allow(resource, "x", acl.Write) || !read.Allow(resource, "x", acl.Read) || read.Allow(resource, "x", acl.Write) {
			t.Errorf("%s", resource)
		}
	}
	for _, tmpl := range Templates() {
		if p, err := tmpl.Preview(&TemplateVariables{"web"}, nil); err != nil || len(p.Rules) == 0 {
			t.Errorf("%s: %v", tmpl.TemplateName, err)
		} else if _, err := acl.ParseRules(p.Rules); err != nil {
			t.Errorf("%s: %v", tmpl.TemplateName, err)
		}
	}
}

// Template formatting matches the sample in Consul's documentation.
func TestTemplateFormatting(t *testing.T) {
	const schema = "{\n\t\"type\": \"object\",\n\t\"properties\": {\n\t\t\"name\": { \"type\": \"string\", \"$ref\": \"#/definitions/min-length-one\" }\n\t},\n" +
		"\t\"required\": [\"name\"],\n\t\"definitions\": {\n\t\t\"min-length-one\": {\n\t\t\t\t\"type\": \"string\",\n\t\t\t\t\"minLength\": 1\n\t\t}\n\t}\n}"
	const text = "\nservice \"{{.Name}}\" {\n\tpolicy = \"write\"\n}\nservice \"{{.Name}}-sidecar-proxy\" {\n\tpolicy = \"write\"\n}\n" +
		"service_prefix \"\" {\n\tpolicy = \"read\"\n}\nnode_prefix \"\" {\n\tpolicy = \"read\"\n}"
	if got := FindTemplate("builtin/service", ""); got.Schema != schema || got.Template != text {
		t.Errorf("got %q, %q", got.Schema, got.Template)
	}
}
