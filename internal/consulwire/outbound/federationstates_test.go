package outbound

import (
	"testing"

	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

func TestStoredGatewaysOfConsul(t *testing.T) {
	c := clientOf("1.16.4", func(method string, args fields) any {
		if method != "FederationState.ListMeshGateways" || args["Token"] != "gateway" || args["Datacenter"] != "dc1" {
			t.Errorf("sent %s with %v", method, args)
		}
		gateway := fields{"Node": fields{"Node": "g"}, "Service": fields{"Kind": "mesh-gateway", "Meta": fields{federationstate.ExposeMeta: "1"}}}
		return fields{"Index": 7, "DatacenterNodes": map[string][]fields{"dc2": {gateway, {}}, "dc3": {}}}
	})
	response, err := c.Fetch(t.Context(), rpc.Header{Token: "gateway"}, &view.Request{Query: federationstate.GatewaysQuery.Name})
	if err != nil {
		t.Fatal(err)
	}
	var states acl.Listing[*federationstate.State]
	if err := rpc.Decode(response.Body, &states); err != nil || len(states.Rows) != 1 || response.Index != 7 {
		t.Fatalf("got %+v at index %d, and %v", states, response.Index, err)
	}
	if s := states.Rows[0]; s.Datacenter != "dc2" || !federationstate.Marked(s.MeshGateways[0]) || federationstate.Marked(s.MeshGateways[1]) {
		t.Errorf("got %+v", s)
	}
}
