package clusterreg

import (
	"context"
	"iter"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

var (
	// ListMethod returns instances with their checks. It is an RPC to the leader, which alone knows the latest heartbeat output.
	ListMethod = rpc.Method[Selection, Listing]{Name: "ClusterRegistration.List", Idempotent: true, ReadOnly: true,
		Feature: "cluster registration"}
	// InstanceQuery returns one instance, for blocking queries.
	InstanceQuery = rpc.Query[ByID, Found]{Name: "ClusterRegistration.Instance", Feature: "cluster registration"}
)

// A Selection selects the instance with an ID, else those of a service, else all.
type Selection struct {
	ServiceID, Service        string
	SkipInstances, SkipChecks bool
	Disputes                  bool // add a check for each disputed ID; see DisputedPrefix
}

// A Listing holds the selected instances that the token may read, and their checks. It includes the checks of Node itself if any
// instance is listed, because they affect the health of each.
type Listing struct {
	Instances []*catalog.Instance `msg:"Instances,allownil"`
	Checks    []*catalog.Check    `msg:"Checks,allownil"`
	Filtered  bool                // ACLs hid an instance
}

// ByID holds the arguments of InstanceQuery.
type ByID struct{ ServiceID string }

// Found is the result of InstanceQuery.
type Found struct {
	Instance *catalog.Instance // nil if it is not registered
}

// Instance serves InstanceQuery. It requires service:read.
func (s *Service) Instance(tx *state.Tx, az acl.Authorizer, q *ByID) (Found, uint64, error) {
	i := catalog.FindInstance(tx, Node, q.ServiceID)
	if i == nil {
		return Found{}, catalog.WatchAll(tx.Unwatched()), nil
	}
	if err := acl.Require(az, acl.Service, i.Service, acl.Read); err != nil {
		return Found{}, 0, err
	}
	return Found{i}, i.ModifyIndex, nil
}

// List serves ListMethod. A selection by ID fails without service:read. The others omit what the token may not read.
func (s *Service) List(ctx context.Context, az acl.Authorizer, q *Selection) (Listing, error) {
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return Listing{}, err
	}
	return scan.Value(ctx, s.Log.DB(), az, func(tx *state.Tx) (Listing, error) { return s.list(tx, az, q) })
}

func (s *Service) list(tx *state.Tx, az acl.Authorizer, q *Selection) (Listing, error) {
	var l Listing
	listed := false
	for i := range q.instances(tx) {
		if err := acl.Require(az, acl.Service, i.Service, acl.Read); err != nil {
			if q.ServiceID != "" {
				return Listing{}, err
			}
			l.Filtered = true
			continue
		}
		listed = true
		if !q.SkipInstances {
			l.Instances = append(l.Instances, i)
		}
		if !q.SkipChecks {
			l.Checks = slices.AppendSeq(l.Checks, catalog.ChecksOf(tx, i))
		}
		if q.Disputes {
			l.Checks = s.Duplicates.appendDispute(l.Checks, tx, i)
		}
	}
	if listed && !q.SkipChecks {
		l.Checks = slices.AppendSeq(l.Checks, nodeChecks(tx, az))
	}
	s.TTLs.addDeferredOutput(l.Checks)
	return l, nil
}

// nodeChecks yields the checks of Node itself. Without node:read, it yields only their IDs and statuses.
func nodeChecks(tx *state.Tx, az acl.Authorizer) iter.Seq[*catalog.Check] {
	return func(yield func(*catalog.Check) bool) {
		for c := range catalog.ChecksOf(tx, &catalog.Instance{Node: Node}) {
			if !az.Allow(acl.Node, Node, acl.Read) {
				c = &catalog.Check{Node: Node, CheckID: c.CheckID, Status: c.Status}
			}
			if !yield(c) {
				return
			}
		}
	}
}

func (q *Selection) instances(tx *state.Tx) iter.Seq[*catalog.Instance] {
	var found []*catalog.Instance
	switch {
	case q.ServiceID != "":
		if i := catalog.FindInstance(tx, Node, q.ServiceID); i != nil {
			found = append(found, i)
		}
	case q.Service != "":
		entries, _ := catalog.ServiceEntries(tx, q.Service)
		for _, e := range entries {
			if e.Node.Node == Node && e.Service.Service == q.Service {
				found = append(found, e.Service)
			}
		}
	default:
		return catalog.InstancesOn(tx, Node)
	}
	return slices.Values(found)
}
