package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"
)

// A Ruling is the policies of a token, compiled. Tokens with the same policies share it.
type Ruling struct {
	Defaults
	rules  *compiled
	folded *compiled // the rules after Rule.fold; the same pointer if that changes none
	id     string
}

// Defaults are what the configuration says of accesses that rules say nothing of.
type Defaults struct {
	AllowAll bool // acl.default_policy
	KeyList  bool // acl.enable_key_list_policy
}

// NewRuling compiles stored policies, whose order does not matter. Invalid policies fail closed: see parsedPolicy.
func NewRuling(policies []*Policy, d Defaults) *Ruling {
	var all []Rule
	for _, p := range policies {
		parsed := parsePolicy(p.Rules)
		if parsed.denyAll {
			return newRuling(nil, Defaults{KeyList: d.KeyList}, rulingID(policies, d))
		}
		all = append(all, parsed.rules...)
	}
	return newRuling(all, d, rulingID(policies, d))
}

func newRuling(rules []Rule, d Defaults, id string) *Ruling {
	r := &Ruling{Defaults: d, rules: compile(rules), id: id}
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

// rulingID tells what is allowed by these rules from what is allowed by others.
func rulingID(policies []*Policy, d Defaults) string {
	texts := make([]string, len(policies))
	for i, p := range policies {
		texts[i] = p.Rules
	}
	slices.Sort(texts)
	h := sha256.New()
	for _, text := range slices.Compact(texts) {
		one := sha256.Sum256([]byte(text))
		h.Write(one[:])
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
func (r *Ruling) Allow(resource Resource, name string, access Access) bool {
	if access == List && !r.KeyList {
		return true // whoever lists keys sees those that may be read
	}
	allowed := r.rules.allow(resource, name, access, r.AllowAll)
	if !allowed || !caseInsensitive[resource] {
		return allowed
	}
	lower := strings.ToLower(name)
	return lower == name && r.folded == r.rules || r.folded.allow(resource, lower, access, r.AllowAll)
}

// An identity is a token at work: an Authorizer.
type identity struct {
	*Ruling
	accessor string
	about    Bearer
}

// A Bearer is what is said of a token beside what it may do.
type Bearer struct {
	Description string
	CreateTime  Moment
}

// About tells what is said of the token of an Authorizer; nothing, if it has none.
func About(az Authorizer) Bearer {
	if b, ok := az.(interface{ bearer() Bearer }); ok {
		return b.bearer()
	}
	return Bearer{}
}

func (i *identity) bearer() Bearer { return i.about }

// ID is the same for tokens whose policies are the same.
func (i *identity) ID() string { return i.id }

// Accessor is the token's public name; "" is the anonymous token.
func (i *identity) Accessor() string { return i.accessor }

// Ended is closed when the answers of an Authorizer are out of date, so that the token has to be resolved again; nil
// never is.
func Ended(az Authorizer) <-chan struct{} {
	if w, ok := az.(interface{ ended() <-chan struct{} }); ok {
		return w.ended()
	}
	return nil
}

// Fresh tells whether the answers of an Authorizer are still those that its token gives. It is true of one that cannot tell,
// and of nil.
func Fresh(az Authorizer) bool {
	w, ok := az.(interface{ fresh() bool })
	return !ok || w.fresh()
}

// Current returns ErrOutdated if an Authorizer is not Fresh. It is for calls that have waited for a newer state before they read it.
func Current(az Authorizer) error {
	if !Fresh(az) {
		return ErrOutdated
	}
	return nil
}

// Left is how long the token of an Authorizer still has; 0 if it has no end.
func Left(az Authorizer) time.Duration {
	if l, ok := az.(interface{ left() time.Duration }); ok {
		return l.left()
	}
	return 0
}

// Recovery is what an agent's recovery token may do: look after this agent, and see the nodes.
func Recovery(node string) Authorizer {
	rules := []Rule{{Resource: Agent, Name: node, Level: LevelWrite}, {Resource: Node, Prefix: true, Level: LevelRead}}
	token := identity{newRuling(rules, Defaults{}, "recovery-"+node), "agent-recovery:" + node, Bearer{Description: "Recovery token of " + node}}
	return &recovery{token, newSpell(recoveryTTL)}
}

// recovery is the Authorizer of a recovery token. It expires so that blocking queries and streams notice a replaced token.
type recovery struct {
	identity
	*spell
}

const recoveryTTL = 10 * time.Second
