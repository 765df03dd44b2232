package acl

// ReadAll requests read access to every Key, Node, Service or Intention. The name is ignored.
const ReadAll Access = "read-all"

// totals are the decisions that depend on all rules of a resource.
type totals struct {
	readsAllKeys, readsAllNodes, readsAllServices, readsAllIntentions, writesAnyService, readsAnyIntention bool
}

func (r *PolicySet) totals() *totals {
	r.cached.Do(func() {
		r.cached.totals = totals{
			readsAllKeys:       r.readsAllKeys(),
			readsAllNodes:      !r.decidesAny(Node, Read, false),
			readsAllServices:   !r.decidesAny(Service, Read, false),
			readsAllIntentions: !r.decidesAny(Intention, Read, false),
			writesAnyService:   r.decidesAny(Service, Write, true),
			readsAnyIntention:  r.decidesAny(Intention, Read, true),
		}
	})
	return &r.cached.totals
}

func (r *PolicySet) allowReadAll(resource Resource) bool {
	t := r.totals()
	if resource == Key {
		return t.readsAllKeys
	}
	return resource == Node && t.readsAllNodes || resource == Service && t.readsAllServices || resource == Intention && t.readsAllIntentions
}

// readsAllKeys does not use decidesAny, because a rule can match any name that it might try: a key may contain NUL.
func (r *PolicySet) readsAllKeys() bool {
	rules := r.rules.named[Key]
	coversAll := r.AllowAll || (rules != nil && rules.prefixLevel("") != unset)
	return coversAll && rules.allUnder("", Read)
}

// allowWildcardIntentions reports whether the token may read the intentions for "*". They apply to every service, so reading
// the intentions of one is enough, unless a rule denies "*" itself.
func (r *PolicySet) allowWildcardIntentions() bool {
	if rules := r.rules.named[Intention]; rules != nil && rules.exact["*"] == LevelDeny {
		return false
	}
	return r.totals().readsAnyIntention
}

// decidesAny reports whether some name gets the decision. It tries one name per rule, and one for the default policy.
func (r *PolicySet) decidesAny(resource Resource, access Access, decision bool) bool {
	const unmatched = "\x00"
	if rules := r.rules.named[resource]; rules != nil {
		for name := range rules.exact {
			if r.allowName(resource, name, access) == decision {
				return true
			}
		}
		for prefix := range rules.prefixes {
			if r.allowName(resource, prefix+unmatched, access) == decision {
				return true
			}
		}
	}
	return r.allowName(resource, unmatched, access) == decision
}
