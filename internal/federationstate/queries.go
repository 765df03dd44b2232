package federationstate

import (
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

const featureTitle = "WAN federation through mesh gateways"

// The queries. All of them read only the local state.
var (
	// ListQuery lists the states, and requires operator:read.
	ListQuery = rpc.Query[struct{}, []*State]{Name: "FederationState.List", Feature: featureTitle}
	// GatewaysQuery lists the states with only the gateways that the token may read. It omits a state that has none.
	GatewaysQuery = rpc.Query[struct{}, acl.Listing[*State]]{Name: "FederationState.Gateways", Feature: featureTitle}
	// RoutesQuery omits the servers and gateways that the token may not read.
	RoutesQuery = rpc.Query[struct{}, Routes]{Name: "FederationState.Routes", Feature: featureTitle}
)

// ErrNotInEffect is the error of every method and query but RoutesQuery, while the feature is not in effect.
var ErrNotInEffect = rpc.Errorf(rpc.NotImplemented, featureTitle+" is not enabled in this datacenter")

// Routes say where mesh gateways and proxies send connections. They are empty unless InEffect is set.
type Routes struct {
	InEffect bool
	Servers  []Server                    `msg:"Servers,allownil"`  // of this datacenter, ordered by node
	Gateways map[string][]*catalog.Entry `msg:"Gateways,allownil"` // by remote datacenter
}

// A Server is a server of this datacenter.
type Server struct {
	Node    string
	Address string // host:port for RPC
}

func (s *Service) inEffect(tx *state.Tx) bool { return s.Configured && Enabled(tx) }

// List serves ListQuery.
func (s *Service) List(tx *state.Tx, az acl.Authorizer, _ *struct{}) ([]*State, uint64, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return nil, 0, err
	}
	if !s.inEffect(tx) {
		return nil, 0, ErrNotInEffect
	}
	states, index := All(tx)
	return states, index, nil
}

// Gateways serves GatewaysQuery.
func (s *Service) Gateways(tx *state.Tx, az acl.Authorizer, _ *struct{}) (acl.Listing[*State], uint64, error) {
	if !s.inEffect(tx) {
		return acl.Listing[*State]{}, 0, ErrNotInEffect
	}
	listing, index := readableStates(tx, az)
	return listing, index, nil
}

func readableStates(tx *state.Tx, az acl.Authorizer) (listing acl.Listing[*State], index uint64) {
	states, index := All(tx)
	for _, s := range states {
		gateways := slices.DeleteFunc(slices.Clone(s.MeshGateways), func(e *catalog.Entry) bool { return !e.Readable(az) })
		listing.Filtered = listing.Filtered || len(gateways) < len(s.MeshGateways)
		if len(gateways) > 0 {
			listing.Rows = append(listing.Rows, &State{Datacenter: s.Datacenter, MeshGateways: gateways})
		}
	}
	return listing, index
}

// Routes serves RoutesQuery. A server must be in both the catalog and the LAN pool, and has the address from the pool. Otherwise a
// token that may register the service "consul" could expose any address through a gateway.
func (s *Service) Routes(tx *state.Tx, az acl.Authorizer, _ *struct{}) (Routes, uint64, error) {
	if !s.inEffect(tx) {
		return Routes{}, 0, nil
	}
	routes := Routes{InEffect: true, Gateways: map[string][]*catalog.Entry{}}
	members, changed := s.Members()
	tx.WatchChannel(changed)
	entries, catalogIndex := catalog.ServiceEntries(tx, "consul")
	for _, m := range members {
		if slices.ContainsFunc(entries, func(e *catalog.Entry) bool { return strings.EqualFold(e.Node.Node, m.Node) && e.Readable(az) }) {
			routes.Servers = append(routes.Servers, m)
		}
	}
	slices.SortFunc(routes.Servers, func(a, b Server) int { return strings.Compare(a.Node, b.Node) })
	states, index := readableStates(tx, az)
	for _, row := range states.Rows {
		if !strings.EqualFold(row.Datacenter, s.Datacenter) {
			routes.Gateways[row.Datacenter] = row.MeshGateways
		}
	}
	return routes, max(index, catalogIndex), nil
}
