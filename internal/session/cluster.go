package session

import (
	"cmp"
	"context"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Cluster describes the node of cluster registrations; see catalog/clusterreg.
type Cluster struct {
	Node string
}

// Allows reports whether a token has the access to the session.
func (s *Session) Allows(az acl.Authorizer, access acl.Access) bool {
	return az.Allow(acl.Session, s.Node, access) || (s.Agent != "" && az.Allow(acl.Session, s.Agent, access))
}

// RequireWrite fails unless a token may renew and destroy the session.
func (s *Session) RequireWrite(az acl.Authorizer) error {
	if s.Agent != "" && az.Allow(acl.Session, s.Node, acl.Write) {
		return nil
	}
	return acl.Require(az, acl.Session, cmp.Or(s.Agent, s.Node), acl.Write)
}

// place moves a new session to the cluster's node if it names checks of cluster registrations. It drops serfHealth, so that
// the session does not depend on the agent that happened to take the request. A check of the agent wins over the cluster's.
func (c *Cluster) place(ctx context.Context, tx *state.Tx, az acl.Authorizer, s *Session) error {
	var ofAgent, ofCluster string
	for id := range s.allChecks() {
		switch {
		case isSerfHealth(id):
		case catalog.FindCheck(tx, s.Node, id) != nil:
			ofAgent = id
		case catalog.FindCheck(tx, c.Node, id) != nil:
			ofCluster = id
		}
	}
	if ofCluster == "" || !catalog.HasNode(tx, s.Node) {
		return nil
	}
	if ofAgent != "" {
		return rpc.Errorf(rpc.Invalid, "A session cannot depend on both check %q of node %s and check %q of a cluster registration: "+
			"name only one of them", ofAgent, s.Node, ofCluster)
	}
	s.Agent = s.Node
	s.Node = c.Node
	s.NodeChecks = slices.DeleteFunc(slices.Clone(s.NodeChecks), isSerfHealth)
	s.Checks = slices.DeleteFunc(slices.Clone(s.Checks), isSerfHealth)
	s.ServiceChecks = slices.DeleteFunc(slices.Clone(s.ServiceChecks), func(c ServiceCheck) bool { return isSerfHealth(c.ID) })
	return nil
}

func isSerfHealth(id string) bool { return state.FoldKey(id) == state.FoldKey(catalog.SerfHealth) }
