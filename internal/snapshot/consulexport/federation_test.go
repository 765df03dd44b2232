package consulexport

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"lictor/catalog"
	"lictor/internal/federationstate"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/schema"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
	"lictor/raftstore"
)

// importFederated is importState for a datacenter with the feature gateway-federation. It returns the imported states too.
func importFederated(consul []byte) (lictor []byte, states []*federationstate.State) {
	current := must(state.Open(schema.Tables()...)).Write(1)
	must((&raftstore.RequireRelease{Feature: federationstate.Feature, Release: "0.10.0"}).Apply(current))
	var out bytes.Buffer
	must(state.Builder{Tables: schema.Tables(), Index: testIndex}.Build(&out, func(tx *state.Tx) error {
		_, err := schema.New(nil).Import(tx, current, must(consulsnap.NewReader(bytes.NewReader(consul))))
		states, _ = federationstate.All(tx)
		return err
	}))
	return out.Bytes(), states
}

func TestRecordedFederationStatesAreKeptOnlyWithTheFeature(t *testing.T) {
	const kind = "FederationState"
	for _, file := range recordings {
		recorded := stateIn(must(os.ReadFile(file)))
		if without := importState(recorded); bytes.Contains(without, []byte("federation")) {
			t.Errorf("%s: an import without the feature stores federation states or their index", file)
		}
		lictor, states := importFederated(recorded)
		exported, _ := export(t, lictor)
		// The timestamp can have another zone.
		diff := cmp.Diff(withoutZeros(rowsOf(recorded)[kind], "UpdatedAt"), withoutZeros(rowsOf(exported)[kind], "UpdatedAt"))
		if len(states) == 0 || states[0].UpdatedAt.IsZero() || diff != "" {
			t.Errorf("%s: imported %v (-recorded +exported):\n%s", file, states, diff)
		}
	}
}

func TestFederationStateRoundTrip(t *testing.T) {
	want := &federationstate.State{Datacenter: "dc2", UpdatedAt: time.Unix(1e9, 5).UTC(), PrimaryModifyIndex: 7, CreateIndex: 8, ModifyIndex: 9,
		MeshGateways: []*catalog.Entry{{
			Node: &catalog.Node{Node: "g", Address: "10.0.0.1", Datacenter: "dc2", Meta: map[string]string{"zone": "a"}, CreateIndex: 1, ModifyIndex: 2},
			Service: &catalog.Instance{Kind: catalog.MeshGatewayKind, Node: "g", ID: "gw", Service: "gw", Port: 8443, CreateIndex: 3, ModifyIndex: 4,
				Meta:            map[string]string{federationstate.ExposeMeta: "1"},
				TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "gw.example.com", Port: 443}}},
			Checks: []*catalog.Check{{Node: "g", CheckID: "listening", ServiceID: "gw", Status: catalog.Critical, CreateIndex: 5, ModifyIndex: 6}},
		}}}
	lictor := stateOf(tableRow{"federation-states", want})
	consul, omitted := export(t, lictor)
	_, got := importFederated(consul)
	if diff := cmp.Diff([]*federationstate.State{want}, got); diff != "" || len(omitted) > 0 {
		t.Errorf("omitted %v (-want +got):\n%s", omitted, diff)
	}

	old := must(Target{Version: consulversion.Of("1.7.3")}.Convert(bytes.NewReader(archiveOf(lictor)), t.TempDir()))
	defer old.Close()
	if old.Omitted["Federation states"] != 1 || bytes.Contains(old.tail.Bytes(), []byte("gw.example.com")) {
		t.Errorf("Consul 1.7 would get a row that it cannot decode; omitted %v", old.Omitted)
	}
}
