package resources

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
)

// A nameOwners records the first user of each resource name, for names that different inputs can produce.
type nameOwners map[string]string

// distinct returns name for its first owner, and NAME~OWNER for any other.
func (n nameOwners) distinct(name, owner string) string {
	if first, taken := n[name]; taken && first != owner {
		return name + "~" + owner
	}
	n[name] = owner
	return name
}

// uniqueByName sorts resources and retains the first of each name. Discovery chains that share a target repeat its cluster.
func uniqueByName[M proto.Message](g *generator, kind string, all []M, name func(M) string) (unique []M) {
	slices.SortStableFunc(all, func(a, b M) int { return cmp.Compare(name(a), name(b)) })
	for _, m := range all {
		if len(unique) == 0 || name(unique[len(unique)-1]) != name(m) {
			unique = append(unique, m)
		} else if !g.endpointsOnly && !proto.Equal(unique[len(unique)-1], m) {
			g.warnf("%s %q has conflicting definitions: using the first", kind, name(m))
		}
	}
	return unique
}
