package consulexport

import (
	"bytes"
	"testing"

	"lictor/catalog"
	"lictor/internal/peering"
)

func TestMeshDataOfPeersIsLeftOut(t *testing.T) {
	local := tableRow{"virtual-ips", &catalog.VirtualIP{Service: "api", Number: 1}}
	want, _ := export(t, stateOf(local, tableRow{"free-virtual-ips", &catalog.FreeVirtualIP{Number: 2}}))
	got, _ := export(t, stateOf(local, tableRow{"virtual-ips", &catalog.VirtualIP{Service: "api", Peer: "east", Number: 2}},
		tableRow{"peer-meshes", &catalog.PeerMesh{Peer: "east"}}, tableRow{"peer-mesh-services", &catalog.PeerService{Peer: "east", Service: "api"}},
		tableRow{"peering-routes", &peering.Route{Peer: "east"}}))
	if !bytes.Equal(got, want) {
		t.Errorf("the export is %q, want the imported virtual IP as a free one: %q", got, want)
	}
}
