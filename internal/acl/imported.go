package acl

import "strings"

// ReadImported requests read access to a Node or Service imported from a cluster peer. Rules grant access only to local
// objects, so it takes service:write on any service, or read access to all services and all nodes. A deny rule that matches
// the name still applies.
const ReadImported Access = "read-imported"

func (r *PolicySet) allowImported(resource Resource, name string) bool {
	t := r.totals()
	return (t.writesAnyService || t.readsAllServices && t.readsAllNodes) &&
		r.rules.level(resource, name) != LevelDeny && r.folded.level(resource, strings.ToLower(name)) != LevelDeny
}
