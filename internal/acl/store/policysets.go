package store

import (
	"crypto/sha256"
	"slices"
	"sync"
	"unique"
	"weak"

	"lictor/internal/acl"
)

// policySets lets tokens with equal rules share one compiled set, and sets share the parsed rules of a policy. A change of one
// policy thus parses only that one. The garbage collector frees a set that is neither used nor pinned, and then its rules.
// The zero value is ready.
type policySets struct {
	byID  weakTable[string, acl.PolicySet]           // by acl.PolicySetID
	texts weakTable[[sha256.Size]byte, acl.RuleText] // by hash, because a key outlasts its value

	mu     sync.Mutex // guards pinned
	pinned map[*acl.PolicySet]bool
}

// compile returns the shared set for policies.
func (s *policySets) compile(policies []*Policy, defaults acl.Defaults) *acl.PolicySet {
	rules := sources(policies)
	return s.byID.share(acl.PolicySetID(rules, defaults), func() *acl.PolicySet {
		return acl.NewPolicySetWith(rules, defaults, s.ruleText)
	})
}

// ruleText returns the shared rules for the text of a policy.
func (s *policySets) ruleText(text string) *acl.RuleText {
	return s.texts.share(sha256.Sum256([]byte(text)), func() *acl.RuleText { return acl.NewRuleText(text) })
}

// A weakTable finds values that are still in use elsewhere. An eviction only causes a value to be built again. The zero value is ready.
type weakTable[K comparable, V any] struct {
	mu     sync.Mutex // guards values
	values map[K]weak.Pointer[V]
}

// share returns the value for a key, or stores the result of build.
func (t *weakTable[K, V]) share(key K, build func() *V) *V {
	t.mu.Lock()
	value := t.values[key].Value()
	t.mu.Unlock()
	if value != nil {
		return value
	}
	value = build() // without the lock, so that a large policy delays no other token
	t.mu.Lock()
	defer t.mu.Unlock()
	if concurrent := t.values[key].Value(); concurrent != nil {
		return concurrent
	}
	t.values = putBounded(t.values, key, weak.Make(value))
	return value
}

// pin retains a set even if no token uses it, at most until unpinAll.
func (s *policySets) pin(set *acl.PolicySet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned = putBounded(s.pinned, set, true)
}

func (s *policySets) unpinAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned = nil
}

// internRules returns copies of policies that share their rule text with all equal ones, for as long as the handles are retained.
func internRules(policies []*Policy) ([]*Policy, []unique.Handle[string]) {
	copies, handles := slices.Clone(policies), make([]unique.Handle[string], len(policies))
	for i, p := range policies {
		copies[i], handles[i] = new(*p), unique.Make(p.Rules)
		copies[i].Rules = handles[i].Value()
	}
	return copies, handles
}
