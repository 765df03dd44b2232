package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"time"
)

// A PolicySet is the compiled policies of a token. Tokens with the same policies share one.
type PolicySet struct {
	Defaults
	rules  *compiled
	folded *compiled // the rules after Rule.fold; the same pointer if that changes none
	id     string
	texts  []*RuleText // retained, so that a holder of weak pointers can reuse them for another set

	cached struct { // see PolicySet.totals
		sync.Once
		totals totals
	}
}

// A PolicySource is the name and rule text of a policy.
type PolicySource struct{ Name, Rules string }

// Defaults are the agent settings that apply when no rule matches.
type Defaults struct {
	AllowAll bool // acl.default_policy
	KeyList  bool // acl.enable_key_list_policy
}

// NewPolicySet compiles stored policies, whose order does not matter. Invalid policies fail closed: see parsedPolicy.
func NewPolicySet(policies []PolicySource, d Defaults) *PolicySet {
	return NewPolicySetWith(policies, d, NewRuleText)
}

// NewPolicySetWith is NewPolicySet, but gets the rules of each policy from find, so that sets can share the parsing.
func NewPolicySetWith(policies []PolicySource, d Defaults, find func(text string) *RuleText) *PolicySet {
	id, texts := PolicySetID(policies, d), make([]*RuleText, len(policies))
	var all []Rule
	for i, p := range policies {
		texts[i] = find(p.Rules)
		rules, denyAll := texts[i].parse()
		if denyAll {
			return newPolicySet(nil, Defaults{KeyList: d.KeyList}, id)
		}
		all = append(all, rules...)
	}
	set := newPolicySet(all, d, id)
	if len(texts) > 1 { // a change of a set's only policy leaves nothing to reuse
		set.texts = texts
	}
	return set
}

func newPolicySet(rules []Rule, d Defaults, id string) *PolicySet {
	r := &PolicySet{Defaults: d, rules: compile(rules), id: id}
	r.folded = r.rules
	folded := make([]Rule, len(rules))
	for i, rule := range rules {
		folded[i] = rule.fold()
	}
	if !slices.Equal(folded, rules) {
		r.folded = compile(folded)
	}
	return r
}

// fold returns the rule with its name in lower case, if names of its resource are case-insensitive.
func (r Rule) fold() Rule {
	if caseInsensitive[r.Resource] {
		r.Name = strings.ToLower(r.Name)
	}
	return r
}

// PolicySetID hashes the rules and defaults. Policy names, order and duplicates do not affect it.
func PolicySetID(policies []PolicySource, d Defaults) string {
	texts := make([]string, len(policies))
	for i, p := range policies {
		texts[i] = p.Rules
	}
	slices.Sort(texts)
	h := sha256.New()
	for _, text := range slices.Compact(texts) {
		digest := sha256.Sum256([]byte(text))
		h.Write(digest[:])
	}
	id := "deny-"
	if d.AllowAll {
		id = "allow-"
	}
	if d.KeyList {
		id += "list-"
	}
	return id + hex.EncodeToString(h.Sum(nil)[:16])
}

// Allow reports whether the rules give an access. A rule that matches a case-insensitive name only in another letter case
// can restrict access but never grants it.
func (r *PolicySet) Allow(resource Resource, name string, access Access) bool {
	if access == List && !r.KeyList {
		return true // the listing is still filtered by read access
	}
	switch {
	case access == ReadImported:
		return r.allowImported(resource, name)
	case access == ReadAll:
		return r.allowReadAll(resource)
	case access == WriteAny:
		return r.allowWriteAny(resource, name)
	case access == Read && resource == Intention && name == "*":
		return r.allowWildcardIntentions()
	}
	return r.allowName(resource, name, access)
}

// allowName applies the rules that match one name.
func (r *PolicySet) allowName(resource Resource, name string, access Access) bool {
	allowed := r.rules.allow(resource, name, access, r.AllowAll)
	if !allowed || !caseInsensitive[resource] {
		return allowed
	}
	lower := strings.ToLower(name)
	return lower == name && r.folded == r.rules || r.folded.allow(resource, lower, access, r.AllowAll)
}

// A TokenAuthorizer is the Authorizer of a resolved token.
type TokenAuthorizer struct {
	*PolicySet
	AccessorID string
	Info       TokenInfo
}

// TokenInfo is the metadata of a token.
type TokenInfo struct {
	Description string
	CreateTime  Timestamp
}

// Described is an Authorizer that carries the metadata of its token.
type Described interface {
	Authorizer
	Describe() TokenInfo
}

// Describe returns the metadata of the token of az, or the zero value if it has no token.
func Describe(az Authorizer) TokenInfo {
	if b, ok := az.(Described); ok {
		return b.Describe()
	}
	return TokenInfo{}
}

// Describe implements Described.
func (i *TokenAuthorizer) Describe() TokenInfo { return i.Info }

// ID implements Authorizer.
func (i *TokenAuthorizer) ID() string { return i.id }

// Accessor implements Authorizer.
func (i *TokenAuthorizer) Accessor() string { return i.AccessorID }

// Recovery returns the Authorizer of the agent recovery token: agent:write on this node and node:read on all nodes.
func Recovery(node string) Authorizer {
	rules := []Rule{{Resource: Agent, Name: node, Level: LevelWrite}, {Resource: Node, Prefix: true, Level: LevelRead}}
	token := TokenAuthorizer{newPolicySet(rules, Defaults{}, "recovery-"+node), "agent-recovery:" + node, TokenInfo{Description: "Recovery token of " + node}}
	return &recovery{token, NewLease(recoveryTTL)}
}

// recovery is the Authorizer of a recovery token. It expires so that blocking queries and streams notice a replaced token.
type recovery struct {
	TokenAuthorizer
	*Lease
}

const recoveryTTL = 10 * time.Second
