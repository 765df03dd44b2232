package topology

import (
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// MeshServices serves MeshServicesQuery.
func (Service) MeshServices(tx *state.Tx, az acl.Authorizer, _ *struct{}) (result acl.Listing[string], index uint64, err error) {
	names := catalog.MeshDestinations(tx)
	links, index := configentry.TerminatingServices(tx)
	visibility := catalog.NarrowVisibility(tx, az, len(names)+len(links))
	add := func(name string, readable bool) {
		if readable {
			result.Rows = append(result.Rows, name)
		} else {
			result.Filtered = true
		}
	}
	for _, name := range names {
		add(name, az.Allow(acl.Service, name, acl.Read) && !catalog.OnlyOnHiddenNodes(visibility, az, name))
	}
	for _, link := range links {
		add(link.Service.Name, az.Allow(acl.Service, link.Gateway.Name, acl.Read) && link.Readable(visibility, az))
	}
	slices.Sort(result.Rows)
	result.Rows = slices.Compact(result.Rows)
	return result, max(index, catalog.InstancesIndex(tx)), nil
}
