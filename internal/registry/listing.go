package registry

import (
	"slices"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
)

// A Listing holds instances and checks.
type Listing struct {
	Services map[string]*catalog.Instance // by ID
	Filtered bool                         // the servers omitted an instance because of ACLs

	checks map[checkOwner][]*catalog.Check
}

// A checkOwner is an instance, or a node if serviceID is empty.
type checkOwner struct{ node, serviceID string }

func newListing() Listing {
	return Listing{Services: map[string]*catalog.Instance{}, checks: map[checkOwner][]*catalog.Check{}}
}

func (l Listing) addCheck(c *catalog.Check) {
	if c.ServiceTags == nil { // the API lists no tags as []
		c = new(*c)
		c.ServiceTags = []string{}
	}
	owner := checkOwner{c.Node, c.ServiceID}
	l.checks[owner] = append(l.checks[owner], c)
}

// ChecksOf returns the checks of an instance and of its node.
func (l Listing) ChecksOf(i *catalog.Instance) []*catalog.Check {
	return slices.Concat(l.checks[checkOwner{i.Node, i.ID}], l.checks[checkOwner{i.Node, ""}])
}

// ChecksByID returns the checks of all instances and of this agent's node. If this agent and the cluster both have an ID, it
// returns this agent's check.
func (l Listing) ChecksByID() map[string]*catalog.Check {
	byID := map[string]*catalog.Check{}
	for owner, checks := range l.checks {
		if owner == (checkOwner{node: clusterreg.Node}) {
			continue
		}
		for _, c := range checks {
			if owner.node != clusterreg.Node || byID[c.CheckID] == nil {
				byID[c.CheckID] = c
			}
		}
	}
	return byID
}
