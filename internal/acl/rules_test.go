package acl

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func policySet(t testing.TB, d Defaults, texts ...string) *PolicySet {
	t.Helper()
	var policies []PolicySource
	for _, text := range texts {
		policies = append(policies, PolicySource{Name: "p", Rules: text})
	}
	return NewPolicySet(policies, d)
}

// Exact rules override prefixes, longer prefixes override shorter ones, and deny wins among rules for the same name.
func TestRulePrecedence(t *testing.T) {
	const app = `key_prefix "app/" { policy = "write" } key "app/secret" { policy = "deny" } key_prefix "app/ro/" { policy = "read" } key_prefix "app/ls/" { policy = "list" }`
	for _, c := range []struct {
		rules    []string
		resource Resource
		name     string
		access   Access
		want     bool
	}{
		{[]string{app}, Key, "app/a", Write, true},
		{[]string{app}, Key, "app/secret", Read, false},
		{[]string{app}, Key, "app/secret2", Write, true},
		{[]string{app}, Key, "app/ro/x", Read, true},
		{[]string{app}, Key, "app/ro/x", Write, false},
		{[]string{app}, Key, "app", Read, false},
		{[]string{app}, Key, "app/", WritePrefix, false},
		{[]string{app}, Key, "app/x/", WritePrefix, true},
		{[]string{app}, Key, "app/ro/", WritePrefix, false},
		{[]string{app, `key "app/secret" { policy = "write" }`}, Key, "app/secret", Read, false},
		{[]string{`key_prefix "" { policy = "deny" }`, `key_prefix "" { policy = "write" }`}, Key, "x", Read, false},
		{[]string{`key_prefix "" { policy = "read" }`, `key_prefix "" { policy = "write" }`}, Key, "x", Write, true},
		{[]string{`service "a" { policy = "write" }`}, Intention, "a", Read, true},
		{[]string{`service "a" { policy = "write" }`}, Intention, "a", Write, false},
		{[]string{`service "a" { policy = "read" intentions = "write" }`}, Intention, "a", Write, true},
		{[]string{`service_prefix "" { policy = "write" } service "a" { policy = "deny" }`}, Intention, "a", Read, false},
		{[]string{`operator = "read"`}, Mesh, "", Read, true},
		{[]string{`operator = "read" mesh = "deny"`}, Mesh, "", Read, false},
		{[]string{`operator = "write"`}, Peering, "", Write, true},
		{[]string{`acl = "read"`}, ACL, "", Write, false},
		{[]string{`session_prefix "n" { policy = "write" }`}, Session, "node", Write, true},
		{[]string{`{"node": {"n": {"policy": "write"}}, "acl": "write"}`}, Node, "n", Write, true},
		{[]string{`{"key_prefix": [{"a": {"policy": "read"}}, {"b": {"policy": "write"}}]}`}, Key, "bc", Write, true},
		{[]string{`event_prefix "" { policy = "write" } query "q" { policy = "read" } agent "x" { policy = "write" }`}, Query, "q", Read, true},
		{[]string{``}, Key, "x", Read, false},
	} {
		if got := policySet(t, Defaults{}, c.rules...).Allow(c.resource, c.name, c.access); got != c.want {
			t.Errorf("%q: %s:%s %q is %v", c.rules, c.resource, c.access, c.name, got)
		}
	}
}

func TestDefaults(t *testing.T) {
	open := policySet(t, Defaults{AllowAll: true}, `key "no" { policy = "deny" }`)
	for _, c := range []struct {
		resource Resource
		name     string
		access   Access
		want     bool
	}{{Key, "yes", Write, true}, {Key, "no", Read, false}, {Key, "", WritePrefix, false}, {Operator, "", Write, true}, {ACL, "", Read, false}, {Key, "x", List, true}} {
		if open.Allow(c.resource, c.name, c.access) != c.want {
			t.Errorf("%v", c)
		}
	}
	strict := policySet(t, Defaults{KeyList: true}, `key_prefix "a" { policy = "read" } key_prefix "b" { policy = "list" }`)
	if strict.Allow(Key, "a", List) || !strict.Allow(Key, "b", List) || !strict.Allow(Key, "b", Read) || strict.Allow(Key, "b", Write) {
		t.Error("enable_key_list_policy does not require list access")
	}
	if open.id == strict.id || policySet(t, Defaults{}, `acl = "read"`, `mesh = "read"`).id != policySet(t, Defaults{}, `mesh = "read"`, `acl = "read"`, `acl = "read"`).id {
		t.Error("policy sets must share an ID if and only if they are equivalent")
	}
}

func TestInvalidRulesAreRejected(t *testing.T) {
	for _, c := range []struct{ rules, text string }{
		{`key "a" { policy`, "Failed to parse ACL rules: At 1:18: key 'policy' expected start of object ('{') or assignment ('=')"},
		{`key "a" { policy = "list-all" }`, `Invalid key policy: "list-all" in the rule for "a": use read, list, write or deny`},
		{`key "a" { }`, `Invalid key policy: "" in the rule for "a"`},
		{`key "a" { policy = "read" policy = "write" }`, `the argument "policy" was already set; each argument can only be defined once`},
		{`operator = "read" operator = "write"`, `the argument "operator" was already set`},
		{`operator = "maybe"`, `Invalid operator policy: "maybe"`},
		{`node "n" { policy = "list" }`, `Invalid node policy: "list" in the rule for "n": use read, write or deny`},
		{`service "a" { policy = "read" intentions = "odd" }`, `Invalid service intentions policy: "odd" in the rule for "a"`},
		{`key = "read"`, `key takes a name and a block`},
		{`acl "x" { policy = "read" }`, `acl must be one of`},
		{strings.Repeat("{", 100000), "nested more than 16 deep"},
	} {
		if _, err := ParseRules(c.rules); err == nil || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%.60q: %v, want %s", c.rules, err, c.text)
		}
	}
	for _, valid := range []string{`nonsense "a" { policy = "read" }`, `key "a" { policy = "write" sentinel { code = "x" } }`, " \n"} {
		if _, err := ParseRules(valid); err != nil {
			t.Errorf("%q: %v", valid, err)
		}
	}
}

// Compiled rules agree with a linear search.
func TestCompiledRulesMatchLinearSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		b := make([]byte, random.IntN(4))
		for i := range b {
			b[i] = "ab"[random.IntN(2)]
		}
		return string(b)
	}
	for range 3000 {
		var rules []Rule
		for range random.IntN(8) {
			rules = append(rules, Rule{Key, random.IntN(2) == 0, word(), Level(1 + random.IntN(4))})
		}
		c, name := compile(rules), word()+word()
		best, rank := unset, -1
		for _, r := range rules {
			ruleRank := -1
			switch {
			case !r.Prefix && r.Name == name:
				ruleRank = 1 << 20
			case r.Prefix && strings.HasPrefix(name, r.Name):
				ruleRank = len(r.Name)
			}
			if ruleRank > rank || ruleRank == rank && ruleRank >= 0 && r.Level > best {
				best, rank = r.Level, ruleRank
			}
		}
		for _, access := range []Access{Read, List, Write} {
			if got, want := c.allow(Key, name, access, false), best.grants(access); got != want {
				t.Fatalf("%v: %s of %q is %v", rules, access, name, got)
			}
		}
		if c.allow(Key, name, WritePrefix, false) && slices.ContainsFunc(rules, func(r Rule) bool { return strings.HasPrefix(r.Name, name) && r.Level == LevelDeny }) {
			t.Fatalf("%v: write access to prefix %q was allowed", rules, name)
		}
	}
}

func FuzzRules(f *testing.F) {
	const managementRules = "acl = \"write\"\nagent_prefix \"\" {\n\tpolicy = \"write\"\n}\nevent_prefix \"\" {\n\tpolicy = \"write\"\n}\nkey_prefix \"\" {\n\tpolicy = \"write\"\n}\nkeyring = \"write\"\nnode_prefix \"\" {\n\tpolicy = \"write\"\n}\noperator = \"write\"\nmesh = \"write\"\npeering = \"write\"\nquery_prefix \"\" {\n\tpolicy = \"write\"\n}\nservice_prefix \"\" {\n\tpolicy = \"write\"\n\tintentions = \"write\"\n}\nsession_prefix \"\" {\n\tpolicy = \"write\"\n}\n"
	for _, text := range []string{managementRules, `{"key": {"x": {"policy": "read"}}}`, `key = [{ "a" { policy = "read" } }]`, "acl = <<X\nread\nX\n", `key "a" "b" { }`, `= `, "key \"\x00\" {}",
		`service_prefix "" { policy = "read" intentions = "write" } service "web" { policy = "deny" intentions = "list" }`, `service "web" { policy = "write" intentions = "deny" }`,
		`key_prefix "a/" { policy = "list" } key "a/b" { policy = "deny" } node "n" { policy = "list" }`, `operator = "read" operator = "write"`, `mesh = "list"`, `acl "x" { policy = "read" }`,
		`key "a" { policy = "read" policy = "write" }`, `key "a" { policy = 1 sentinel { code = "x" } }`, `{"key_prefix": [{"": {"policy": "write"}}, {"b": [{"policy": "read"}]}], "operator": "read"}`,
		`agent_prefix "" { policy = "read" } event "e" { policy = "write" } query_prefix "q" { policy = "read" } session "s" { policy = "write" } keyring = "write" peering = "deny"`,
		`namespace "x" { key "a" { policy = "read" } }`, strings.Repeat("key = [", 20), `key "${a}" { policy = "read" }`, `key "\u00e9" { policy = "read" } # comment`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := ParseRules(text)
		if err != nil {
			return
		}
		c := compile(rules)
		for _, r := range rules {
			if _, err := ParseRules(r.String()); err != nil && !strings.ContainsAny(r.Name, "\"\\$\n\x00") && r.Name == strings.ToValidUTF8(r.Name, "") && r.Resource != Intention {
				t.Errorf("failed to parse formatted rule %s: %v", r, err)
			}
			c.allow(r.Resource, r.Name, WritePrefix, true)
		}
	})
}

func BenchmarkAllow(b *testing.B) {
	var texts []string
	for i := range 20 {
		texts = append(texts, `key_prefix "app`+strings.Repeat("x", i)+`/" { policy = "write" } service_prefix "web" { policy = "read" }`)
	}
	r := policySet(b, Defaults{}, texts...)
	for b.Loop() {
		r.Allow(Key, "app/color/of/the/thing", Read)
	}
}
