// Package federationstate stores the mesh gateways of each datacenter in a WAN federation, so that servers and proxies can reach
// a datacenter without first querying it.
package federationstate

import (
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
	"lictor/raftstore"
)

//msgp:timezone utc
//go:generate go tool msgp -o federationstate_gen.go -tests=false -io=false

// Feature is the server feature of WAN federation through mesh gateways.
const Feature = "gateway-federation"

// ExposeMeta is the metadata key whose value "1" marks a mesh gateway that routes to the servers.
const ExposeMeta = "consul-wan-federation"

// A State lists the mesh gateways of one datacenter, in both the API and the state store.
type State struct {
	Datacenter         string
	MeshGateways       []*catalog.Entry `msg:"MeshGateways,allownil"`
	UpdatedAt          time.Time        // when the datacenter reported the gateways, by its own clock
	PrimaryModifyIndex uint64           // the ModifyIndex in the primary datacenter
	CreateIndex        uint64
	ModifyIndex        uint64
}

// Table holds the federation states. Datacenter names are case-insensitive.
var Table = state.NewTable("federation-states", func(s *State) string { return state.FoldKey(s.Datacenter) })

// Enabled reports whether this datacenter uses Feature. Only the restore of a Lictor snapshot without it makes that false again.
func Enabled(tx *state.Tx) bool { return raftstore.RequiredFeatures.Get(tx, Feature) != nil }

// Stored returns the state of a datacenter, or nil.
func Stored(tx *state.Tx, datacenter string) *State { return Table.Get(tx, state.FoldKey(datacenter)) }

// All returns the states, ordered by datacenter, and the index of their last change.
func All(tx *state.Tx) ([]*State, uint64) {
	return slices.Collect(Table.All(tx.Unwatched())), tx.Changed(Table.Name())
}

// Marked reports whether a mesh gateway is registered with ExposeMeta.
func Marked(e *catalog.Entry) bool { return e.Service.Meta[ExposeMeta] == "1" }

// LocalGateways returns all mesh gateways of the local catalog with their checks. The caller must not modify the rows.
func LocalGateways(tx *state.Tx) []*catalog.Entry {
	entries, _ := catalog.KindEntries(tx, catalog.MeshGatewayKind)
	return entries
}
