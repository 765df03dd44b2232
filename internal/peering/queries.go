package peering

import (
	"encoding/json"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// ListQuery returns all peerings as a JSON array. It requires peering:read.
var ListQuery = rpc.Query[struct{}, configentry.Document]{Name: "Peering.List", Feature: "managing peerings through a Lictor agent"}

// ExportedQuery lists the services exported to the named peer. Without mesh:write, it omits those that the token may not read.
var ExportedQuery = rpc.Query[string, acl.Listing[*summary.ListedService]]{Name: "Peering.Exported",
	Feature: "managing peerings through a Lictor agent"}

// List serves ListQuery.
func (s *Service) List(tx *state.Tx, az acl.Authorizer, _ *struct{}) (configentry.Document, uint64, error) {
	if err := s.authorize(az, acl.Read); err != nil {
		return configentry.Document{}, 0, err
	}
	all, index := []Peering{}, tx.Changed(Peerings.Name())
	for stored := range Peerings.All(tx.Unwatched()) {
		p := *stored
		if p.State == Active || p.State == Failing {
			names, at := configentry.ExportedTo(tx, p.Name)
			p.StreamStatus.ExportedServices, index = names, max(index, at)
		}
		if m := catalog.FindPeerMesh(tx.Unwatched(), p.Name); m != nil {
			_, at := catalog.PeerMeshes(tx)
			p.PeerMesh, index = m.Trust != nil, max(index, at)
		}
		all = append(all, p)
	}
	text, err := json.Marshal(all)
	return configentry.Document{Text: string(text)}, index, err
}

// Exported serves ExportedQuery.
func (s *Service) Exported(tx *state.Tx, az acl.Authorizer, peer *string) (result acl.Listing[*summary.ListedService], index uint64, err error) {
	all := az.Allow(acl.Mesh, "", acl.Write)
	if index = tx.Unwatched().Changed(Peerings.Name()); Peerings.Get(tx, *peer) == nil {
		return result, index, nil
	}
	names, at := configentry.ExportedTo(tx, *peer)
	if !all {
		at = max(at, catalog.Changed(tx.Unwatched())) // visibility depends on the nodes of each service
		tx = catalog.NarrowVisibility(tx, az, len(names))
	}
	for _, name := range names {
		if all || az.Allow(acl.Service, name, acl.Read) && !catalog.OnlyOnHiddenNodes(tx, az, name) {
			result.Rows = append(result.Rows, &summary.ListedService{Summary: summary.Summary{Name: name, Datacenter: s.Datacenter}})
		} else {
			result.Filtered = true
		}
	}
	return result, max(index, at), nil
}
