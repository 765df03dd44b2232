package registry

import (
	"maps"
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
)

// oneInstance is a LocalServices with one instance. Listing all of them panics.
type oneInstance struct {
	LocalServices
	instance *catalog.Instance
}

func (o oneInstance) Service(id string) (*catalog.Instance, <-chan struct{}) {
	if id != o.instance.ID {
		return nil, nil
	}
	return o.instance, nil
}

func (o oneInstance) ServiceHealth(id, name string) ([]*catalog.Instance, []*catalog.Check) {
	if id != o.instance.ID && name != o.instance.Service {
		return nil, nil
	}
	return []*catalog.Instance{o.instance}, nil
}

func TestLocalInstanceHidesClusterInstanceOfAnotherService(t *testing.T) {
	all := newListing()
	for _, id := range []string{"1", "2"} {
		all.Services[id] = &catalog.Instance{Node: clusterreg.Node, ID: id, Service: "web"}
	}
	local := &Local{Services: oneInstance{instance: &catalog.Instance{ID: "1", Service: "db"}}}
	local.addTo(all, Selection{Service: "web"})
	if got := slices.Sorted(maps.Keys(all.Services)); !slices.Equal(got, []string{"2"}) {
		t.Errorf("got the instances %q, want only 2", got)
	}
}
