package acl

// ReadImported requests, on the Service resource, read access to everything imported from cluster peers. Rules name only
// local objects, so it takes service:write on any service, or read access to all services and all nodes.
const ReadImported Access = "read-imported"

func (r *PolicySet) allowImported() bool {
	r.imported.Do(func() {
		r.imported.allowed = r.decidesAny(Service, Write, true) || !r.decidesAny(Service, Read, false) && !r.decidesAny(Node, Read, false)
	})
	return r.imported.allowed
}

// decidesAny reports whether some name gets the decision. It tries one name per rule, and one for the default policy.
func (r *PolicySet) decidesAny(resource Resource, access Access, decision bool) bool {
	const unmatched = "\x00"
	if rules := r.rules.named[resource]; rules != nil {
		for name := range rules.exact {
			if r.Allow(resource, name, access) == decision {
				return true
			}
		}
		for prefix := range rules.prefixes {
			if r.Allow(resource, prefix+unmatched, access) == decision {
				return true
			}
		}
	}
	return r.Allow(resource, unmatched, access) == decision
}
