package store

import (
	"slices"
	"sync"
	"unique"
	"weak"

	"lictor/internal/acl"
)

// policySets lets tokens with equal rules share one compiled set. The garbage collector frees a set that is neither used nor pinned.
// The zero value is ready.
type policySets struct {
	mu     sync.Mutex                             // guards the maps
	byID   map[string]weak.Pointer[acl.PolicySet] // by acl.PolicySetID; an eviction only causes another compilation
	pinned map[*acl.PolicySet]bool
}

// compile returns the shared set for policies.
func (s *policySets) compile(policies []*Policy, defaults acl.Defaults) *acl.PolicySet {
	rules := sources(policies)
	id := acl.PolicySetID(rules, defaults)
	s.mu.Lock()
	set := s.byID[id].Value()
	s.mu.Unlock()
	if set != nil {
		return set
	}
	set = acl.NewPolicySet(rules, defaults) // without the lock, so that a large policy delays no other token
	s.mu.Lock()
	defer s.mu.Unlock()
	if concurrent := s.byID[id].Value(); concurrent != nil {
		return concurrent
	}
	s.byID = putBounded(s.byID, id, weak.Make(set))
	return set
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
