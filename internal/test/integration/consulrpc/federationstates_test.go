package consulrpc

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/consulwire"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// clientConn lets package outbound call a server as if it ran Consul.
type clientConn struct{ *Client }

func (c clientConn) Call(_ context.Context, method string, body []byte) ([]byte, error) {
	var args Map
	if err := consulwire.Decode(body, &args); err != nil {
		return nil, err
	}
	reply, err := c.Client.Call(method, args)
	if err != nil {
		return nil, err
	}
	return consulwire.Encode(reply)
}

func TestStoredFederationStates(t *testing.T) {
	s := Start(t, ACLs, newTransportCA(t).serverConfig(false), "connect { enabled = true enable_mesh_gateway_wan_federation = true }")
	f := &authzFixture{Server: s, tokens: map[string]string{}}
	reader, writer, service := f.token([]string{"operator:read"}), f.token([]string{"operator:write"}), f.token([]string{"node:read", "service:read"})

	// A Consul secondary.
	gateway := Map{"Node": Map{"Node": "g"}, "Service": Map{"Kind": "mesh-gateway", "ID": "far", "Service": "far", "ModifyIndex": 77}}
	apply := Map{"Op": "upsert", "Token": reader, "State": Map{"Datacenter": "dc2", "MeshGateways": []Map{gateway}}}
	if _, err := s.Call("FederationState.Apply", apply); err == nil || !strings.Contains(err.Error(), "Permission denied") {
		t.Errorf("Apply without operator:write: %v", err)
	}
	if status, body := s.TryHTTP(reader, "GET", "/v1/internal/federation-state/dc2", ""); status != http.StatusNotFound {
		t.Errorf("a refused state was stored: %d %s", status, body)
	}
	apply["Token"] = writer
	s.MustCall("FederationState.Apply", apply)
	for method, token := range map[string]string{"List": reader, "Get": reader, "ListMeshGateways": service} {
		args := Map{"Token": token, "Datacenter": "dc1"}
		if method == "Get" {
			args["Datacenter"] = "dc2"
		}
		if got := fmt.Sprint(s.MustCall("FederationState."+method, args)); !strings.Contains(got, "ModifyIndex:77") {
			t.Errorf("%s lacks the gateway's index: %s", method, got)
		}
		args["Token"] = ""
		if got, _ := s.Call("FederationState."+method, args); strings.Contains(fmt.Sprint(got), "far") {
			t.Errorf("%s without a token: %v", method, got)
		}
	}
	for path, tokens := range map[string][2]string{"s": {reader, service}, "/dc2": {reader, service}, "s/mesh-gateways": {service, reader}} {
		for i, token := range tokens { // sufficient, then insufficient
			if status, body := s.TryHTTP(token, "GET", "/v1/internal/federation-state"+path, ""); strings.Contains(body, `"far"`) != (i == 0) {
				t.Errorf("federation-state%s with token %d: %d %s", path, i, status, body)
			}
		}
	}

	// A Lictor secondary of a Consul primary.
	primary := &outbound.Client{Conn: clientConn{s.Client}, Server: outbound.Server{Datacenter: "dc1", Version: "1.16.4"}}
	report, err := rpc.Append(nil, &federationstate.Report{State: &federationstate.State{Datacenter: "dc3",
		MeshGateways: []*catalog.Entry{{Node: &catalog.Node{Node: "g"}, Service: &catalog.Instance{ID: "near", ModifyIndex: 88}}}}})
	must(t, err)
	_, err = primary.Call(t.Context(), rpc.Header{Token: writer}, federationstate.ReportMethod.Name, report)
	must(t, err)
	response, err := primary.Fetch(t.Context(), rpc.Header{Token: writer}, &view.Request{Query: federationstate.ListQuery.Name})
	must(t, err)
	var states []*federationstate.State
	must(t, rpc.Decode(response.Body, &states))
	if last := states[len(states)-1]; last.Datacenter != "dc3" || last.MeshGateways[0].Service.ModifyIndex != 88 || last.ModifyIndex == 0 {
		t.Errorf("the last state is %+v", last)
	}
}
