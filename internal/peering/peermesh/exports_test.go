package peermesh

import (
	"fmt"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// A putPeerMesh stores a peer's mesh. It is never encoded.
type putPeerMesh struct {
	state.Command
	mesh catalog.PeerMesh
}

func (c *putPeerMesh) Apply(tx *state.Tx) (any, error) {
	catalog.PutPeerMesh(tx, c.mesh)
	return nil, nil
}

func TestWildcardExportsRoutedNamesOnlyForMeshTraffic(t *testing.T) {
	trust := &catalog.PeerTrust{TrustDomains: []string{"far.consul"}}
	log := newLog(t, setRoot(rootPEM("rsa")), register("n", catalog.Passing, catalog.Instance{Service: "spare"}), sidecar("n", "spare", catalog.Passing),
		&putPeerMesh{mesh: catalog.PeerMesh{Peer: "both", Trust: trust}}, &putPeerMesh{mesh: catalog.PeerMesh{Peer: "named", Trust: trust}},
		&putPeerMesh{mesh: catalog.PeerMesh{Peer: "half"}},
		entry("service-resolver", "api", `"Failover": {"*": {"Service": "spare"}}`),
		entry("exported-services", "default", `"Services": [{"Name": "spare", "Consumers": [{"Peer": "named"}]},
			{"Name": "*", "Consumers": [{"Peer": "both"}, {"Peer": "half"}, {"Peer": "discovery"}]}]`))
	tx := log.DB().Read()
	for peer, want := range map[string]string{"both": "[api spare]", "named": "[spare]", "half": "[spare]", "discovery": "[spare]"} {
		if names, _ := configentry.ExportedTo(tx, peer); fmt.Sprint(names) != want {
			t.Errorf("the stream to %s has %v, want %s", peer, names, want)
		}
	}
	exports, _, err := Exports(tx, acl.AllowAll(), nil)
	if want := `[{"Service":"api","Peers":["both"]},{"Service":"spare","Peers":["both","named"]}]`; err != nil || exports.Text != want {
		t.Errorf("the gateways have %s, %v, want %s", exports.Text, err, want)
	}
	listed, _, err := new(configentry.Service).Exported(tx, acl.AllowAll(), &configentry.Exported{})
	if err != nil || len(listed) != 1 || listed[0].Service != "spare" {
		t.Errorf("the list of exported services has %d rows, %v, want only spare", len(listed), err)
	}
}
