package configentry

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o replication_gen.go -tests=false -io=false

// ReplicatedTables returns the tables that secondary datacenters replicate from the primary.
func (s *Service) ReplicatedTables() []replicator.Kind[acl.Authorizer] {
	return []replicator.Kind[acl.Authorizer]{&replicator.Table[acl.Authorizer, Entry]{Name: "config-entries", Rows: Entries,
		Key:       (*Entry).Key,
		Label:     func(e *Entry) string { return e.Kind + "/" + e.Name },
		Normalize: func(e Entry) Entry { e.CreateIndex, e.ModifyIndex = 0, 0; return e },
		Authorize: func(az acl.Authorizer, e *Entry, _ bool) error {
			if e == nil {
				return acl.Require(az, acl.Operator, "", acl.Read)
			}
			return authorize(az, e.Kind, e.Name, acl.Read)
		},
		Command: func(rows []*Entry, deleted []string) (state.Command, error) {
			return &Copy{rows, deleted, CommandVersion}, nil
		}}}
}

// A Copy applies replicated changes: it writes the entries in Set and deletes those whose table keys are in Gone. It skips the
// consistency checks, because the primary datacenter has run them and a batch may hold any subset of its changes.
type Copy struct {
	Set     []*Entry `msg:"Set,allownil"`
	Gone    []string `msg:"Gone,allownil"`
	Version int      `msg:"Version,omitempty"` // see CommandVersion
}

// Apply returns no result.
func (c *Copy) Apply(tx *state.Tx) (any, error) {
	for _, k := range c.Gone {
		if old := Entries.Get(tx, k); old != nil {
			remove(tx, old, c.Version)
		}
	}
	for _, e := range c.Set {
		insert(tx, *e, c.Version)
	}
	return nil, nil
}

// ForwardWritesToPrimary makes a secondary datacenter forward all writes of entries and intentions to the primary.
func ForwardWritesToPrimary(r *rpc.Registry[acl.Authorizer]) {
	rpc.RouteToPrimary(r, PutMethod, func(context.Context, rpc.Header, *Put) bool { return true })
	rpc.RouteToPrimary(r, DeleteMethod, func(context.Context, rpc.Header, *Delete) bool { return true })
	rpc.RouteToPrimary(r, ChangeIntentionMethod, func(context.Context, rpc.Header, *ChangeIntention) bool { return true })
	rpc.RouteToPrimary(r, CreateIntentionMethod, func(context.Context, rpc.Header, *ChangeIntention) bool { return true })
}
