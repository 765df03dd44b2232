package acl

import (
	"fmt"
	"strings"
	"testing"
)

func ruleBlock(kind any, name, level string) string {
	return fmt.Sprintf("%s %q { policy = %q }\n", kind, name, level)
}

// A deny covers what its name means, for every resource and in every form, and also in the rules that are exported to Consul.
func TestADenyDenies(t *testing.T) {
	for resource := range named {
		prefix := resource + "_prefix"
		denies := []string{
			ruleBlock(resource, "app/secret/*", "deny"),
			ruleBlock(prefix, "app/secret/*", "deny"),
			ruleBlock(prefix, "app/secret/**", "deny"),
			"# a comment\r" + ruleBlock(prefix, "app/secret/", "deny"),
		}
		if resource == Key {
			denies = append(denies, ruleBlock(resource, "app/secret/", "deny"), ruleBlock(prefix, "/app/secret/", "deny"),
				ruleBlock(resource, "/app/secret/db", "deny"), ruleBlock(resource, "//app/secret/*", "deny"))
		}
		for _, deny := range denies {
			text := ruleBlock(prefix, "", "write") + deny
			if err := CheckNewRules(text, Defaults{AllowAll: true}); err != nil || len(RuleWarnings(text)) > 0 {
				t.Errorf("%q: got %v and the warnings %q", text, err, RuleWarnings(text))
			}
			if len(ReviewDenies(text, Defaults{}).Widened) == 0 && !DependsOnLineEnds(text) {
				t.Errorf("%q: the upgrade checks would not name it", text)
			}
			exported, err := StrictRules(text)
			if again, _ := StrictRules(exported); err != nil || again != exported {
				t.Errorf("%q: exported as %q, %v, and then as %q", text, exported, err, again)
			}
			asConsul := newPolicySet(parseSource([]byte(exported)).rules, Defaults{}, "")
			for _, set := range []*PolicySet{policySet(t, Defaults{}, text), asConsul} {
				if set.Allow(resource, "app/secret/db", Read) || !set.Allow(resource, "app/secrets", Write) {
					t.Errorf("%q: wrong access to app/secret/db or app/secrets", text)
				}
				if resource == Service && set.Allow(Intention, "app/secret/db", Read) {
					t.Errorf("%q: the intentions stay readable", text)
				}
			}
			e := Explain([]PolicySource{{"p", text}}, Defaults{}, &Permission{resource, "app/secret/db", Read})
			if e.Allowed || !strings.Contains(e.Deciding, "deny") {
				t.Errorf("%q: explained as %+v", text, e)
			}
		}
	}
	for resource := range unnamed {
		text := fmt.Sprintf("# a comment\r%s = \"deny\"\r", resource)
		if policySet(t, Defaults{}, text, fmt.Sprintf(`%s = "write"`, resource)).Allow(resource, "", Read) {
			t.Errorf("%q: the deny is lost", text)
		}
	}
}

// A deny that cannot be widened safely keeps its meaning in a stored policy, and is refused in a new one.
func TestUnclearDenyIsRefused(t *testing.T) {
	for resource := range named {
		prefix := resource + "_prefix"
		all := ruleBlock(prefix, "", "read")
		policies := []string{
			all + ruleBlock(prefix, "app/*/port", "deny"),
			all + ruleBlock(prefix, "app/.*", "deny"),
			all + ruleBlock(prefix, "app/*", "deny") + ruleBlock(prefix, "app/public/*", "read"),
			ruleBlock(prefix, "app/", "read") + ruleBlock(resource, "app/*", "deny"),
			all + ruleBlock(resource, "*", "deny"),
			all + ruleBlock(resource, "", "deny"),
		}
		switch resource {
		case Key:
			policies = append(policies, ruleBlock(prefix, "app/", "read")+ruleBlock(resource, "app/", "deny"), all+ruleBlock(prefix, "/", "deny"))
		case Service:
			policies = append(policies, all+`service "app/*" { policy = "read" intentions = "deny" }`,
				ruleBlock(prefix, "app/", "read")+ruleBlock(resource, "APP/*", "deny"))
		}
		for _, text := range policies {
			if err := CheckNewRules(text, Defaults{}); err == nil || !strings.Contains(err.Error(), "only that literal name") {
				t.Errorf("%q: got %v", text, err)
			}
			if ValidateRules(text) != nil || !policySet(t, Defaults{}, text).Allow(resource, "app/public/port", Read) {
				t.Errorf("%q: the stored policy lost a grant", text)
			}
		}
	}
}

func TestDenyOfEverythingNeverWidens(t *testing.T) {
	for resource := range named {
		prefix := resource + "_prefix"
		for _, text := range []string{ruleBlock(resource, "", "deny"), ruleBlock(resource, "*", "deny"), ruleBlock(prefix, "*", "deny")} {
			if !policySet(t, Defaults{}, text, ruleBlock(prefix, "", "read")).Allow(resource, "web", Read) {
				t.Errorf("%q cancels the token's other policy", text)
			}
			if CheckNewRules(text, Defaults{}) != nil || CheckNewRules(text, Defaults{AllowAll: true}) == nil {
				t.Errorf("%q must be refused under default allow only", text)
			}
			if err := CheckNewRules(text+ruleBlock(prefix, "", "deny"), Defaults{AllowAll: true}); err != nil {
				t.Errorf("%q beside the deny that it means: %v", text, err)
			}
		}
	}
	if err := CheckNewRules(`service "*" { policy = "read" intentions = "deny" }`, Defaults{AllowAll: true}); err != nil {
		t.Errorf("a rule for the wildcard intentions: %v", err)
	}
}

func TestWidenedDenyKeepsCorrectExceptions(t *testing.T) {
	text := ruleBlock("key_prefix", "app/*", "deny") + ruleBlock("key_prefix", "app/public/", "read")
	set := policySet(t, Defaults{AllowAll: true}, text)
	if CheckNewRules(text, Defaults{}) != nil || !set.Allow(Key, "app/public/port", Read) || set.Allow(Key, "app/db", Read) {
		t.Error("wrong access to app/public/port or app/db")
	}
}

func TestLostLettersAreRefusedOutsideComments(t *testing.T) {
	for text, refused := range map[string]bool{
		"key \"gesch\ufffdft\" { policy = \"read\" }":             true,
		"# f\ufffdr\rkey \"gesch\ufffdft\" { policy = \"deny\" }": true,
		"{\"key\": {\"gesch\ufffdft\": {\"policy\": \"deny\"}}}":  true,
		"# f\ufffdr alle\nkey \"geschäft\" { policy = \"deny\" }": false,
	} {
		if err := CheckNewRules(text, Defaults{}); (err != nil) != refused || (refused && !strings.Contains(err.Error(), "UTF-8")) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestStoredDenyWithLostLettersIsReported(t *testing.T) {
	if got := ReviewDenies(ruleBlock("key_prefix", "gesch\ufffdft/", "deny"), Defaults{}); len(got.Literal) != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestDependsOnLineEnds(t *testing.T) {
	for text, want := range map[string]bool{
		"# a\racl = \"read\"":                    true,
		"# a\rno rule":                           true,
		"# a\r\nacl = \"read\"\r\n":              false,
		"acl = \"read\"\r# a\r# b\r":             false,
		"key \"a\r\" { policy = \"read\" }\n# b": false,
	} {
		if got := DependsOnLineEnds(text); got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
