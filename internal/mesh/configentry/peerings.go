package configentry

import (
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// PeeringsQuery asks for the clusters that are peers of this one, as a list. Who asks must be allowed to read peerings.
var PeeringsQuery = rpc.Query[struct{}, Document]{Name: "Peering.List"}

// Peerings answers PeeringsQuery. Nothing can make a cluster a peer in this version, so that there are none.
func (s *Service) Peerings(_ *state.Tx, az acl.Authorizer, _ *struct{}) (Document, uint64, error) {
	return Document{Text: "[]"}, 1, acl.Require(az, acl.Peering, "", acl.Read)
}
