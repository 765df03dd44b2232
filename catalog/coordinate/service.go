package coordinate

import (
	"context"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The coordinate RPCs.
var (
	UpdateMethod = rpc.Method[Update, struct{}]{Name: "Coordinate.Update", Idempotent: true}
	NamesMethod  = rpc.Method[struct{}, []string]{Name: "Catalog.Datacenters", AnyServer: true, Idempotent: true, Stateless: true,
		ReadOnly: true, Barrier: rpc.Public, Class: rpc.ClassCluster}
	DatacentersMethod = rpc.Method[struct{}, []Datacenter]{Name: "Coordinate.Datacenters", AnyServer: true, Idempotent: true, Stateless: true,
		ReadOnly: true, Barrier: rpc.Public}
)

// An Update sets the coordinate of one node. It is the body of /v1/coordinate/update.
type Update struct {
	Datacenter string
	Node       string
	Segment    string
	Coord      *Coordinate
}

// A Datacenter holds the WAN coordinates of a datacenter's servers.
type Datacenter struct {
	Datacenter  string
	AreaID      string  // "wan"
	Coordinates []Entry `msg:"Coordinates,allownil"`
}

// A Service serves the coordinate RPCs and queries on a server.
type Service struct {
	Log state.Log
	// Batcher batches the updates. If it is nil, each update is written immediately.
	Batcher *Batcher
	// HasNode reports whether a node is in the catalog. Nil accepts all nodes.
	HasNode func(tx *state.Tx, node string) bool
	// Datacenters returns the coordinates from the WAN gossip pool. It may be nil.
	Datacenters func() []Datacenter
	// Names lists the datacenters, nearest first. It may be nil.
	Names func() []string
}

// Update serves UpdateMethod. It ignores an update for a node that is not in the catalog, because the node may have left while the
// request was in flight.
func (s *Service) Update(ctx context.Context, az acl.Authorizer, u *Update) (struct{}, error) {
	if err := acl.Require(az, acl.Node, u.Node, acl.Write); err != nil {
		return struct{}{}, err
	}
	if u.Coord == nil {
		return struct{}{}, rpc.Errorf(rpc.Invalid, "Coord is required: a network coordinate with Vec, Error, Adjustment and Height")
	}
	if !u.Coord.Valid() || strings.Contains(u.Node+u.Segment, "\x00") {
		return struct{}{}, ErrIncompatible
	}
	if u.Node == "" || s.HasNode != nil && !s.HasNode(s.Log.DB().Read(), u.Node) {
		return struct{}{}, nil
	}
	e := &Entry{Node: u.Node, Segment: u.Segment, Coord: u.Coord}
	if s.Batcher != nil {
		s.Batcher.Update(e)
		return struct{}{}, nil
	}
	_, err := s.Log.Apply(ctx, &BatchUpdate{Entries: []*Entry{e}})
	return struct{}{}, err
}

// ErrIncompatible is returned for an invalid coordinate.
var ErrIncompatible = rpc.Errorf(rpc.Internal, "incompatible coordinate")

// ListDatacenters serves DatacentersMethod. It requires no permission, because the list of datacenters is public.
func (s *Service) ListDatacenters(context.Context, acl.Authorizer, *struct{}) ([]Datacenter, error) {
	if s.Datacenters == nil {
		return []Datacenter{}, nil
	}
	return s.Datacenters(), nil
}

// ListNames serves NamesMethod. It requires no permission.
func (s *Service) ListNames(context.Context, acl.Authorizer, *struct{}) ([]string, error) {
	if s.Names == nil {
		return []string{}, nil
	}
	return s.Names(), nil
}
