package httpapi

import (
	"maps"
	"net/http"
	"slices"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/rpc"
)

// registrations holds the services and checks that the agent endpoints show: this agent's and, with cluster registration, the
// cluster's. Where both have an ID, this agent's wins. Only the cluster's are filtered by ACLs.
type registrations struct {
	services map[string]*catalog.Instance // by ID
	checks   map[checkOwner][]*catalog.Check
}

// A checkOwner is an instance, or a node if serviceID is empty.
type checkOwner struct{ node, serviceID string }

// localRegistrations returns this agent's own services and checks.
func (s *Server) localRegistrations() registrations {
	all := registrations{services: map[string]*catalog.Instance{}, checks: map[checkOwner][]*catalog.Check{}}
	maps.Copy(all.services, s.Services.Services())
	for _, c := range s.Checks.Checks() {
		all.addCheck(c)
	}
	return all
}

// registrations returns this agent's services and checks, and the selected ones of the cluster. It fails rather than return only
// the former: a client would take the missing ones for deregistered.
func (s *Server) registrations(w http.ResponseWriter, r *http.Request, selection clusterreg.Selection) (registrations, error) {
	all := s.localRegistrations()
	if !s.ClusterRegistration {
		return all, nil
	}
	listing, err := clusterreg.ListMethod.Call(r.Context(), s.Caller, localHeader(r), &selection)
	if err != nil && rpc.CodeOf(err) != rpc.NotImplemented { // a cluster with an older server has no cluster registrations
		return registrations{}, err
	}
	if listing.Filtered {
		markFiltered(w, r)
	}
	for _, i := range listing.Instances {
		if all.services[i.ID] == nil {
			all.services[i.ID] = i
		}
	}
	for _, c := range listing.Checks {
		all.addCheck(c)
	}
	return all, nil
}

func (all registrations) addCheck(c *catalog.Check) {
	owner := checkOwner{c.Node, c.ServiceID}
	all.checks[owner] = append(all.checks[owner], c)
}

// checksOf returns the checks of an instance and of its node.
func (all registrations) checksOf(i *catalog.Instance) []*catalog.Check {
	return slices.Concat(all.checks[checkOwner{i.Node, i.ID}], all.checks[checkOwner{i.Node, ""}])
}

// checksByID returns the checks of all instances and of this agent's node.
func (all registrations) checksByID() map[string]*catalog.Check {
	byID := map[string]*catalog.Check{}
	for owner, checks := range all.checks {
		for _, c := range checks {
			if owner.node != clusterreg.Node || owner.serviceID != "" && byID[c.CheckID] == nil {
				byID[c.CheckID] = c
			}
		}
	}
	return byID
}
