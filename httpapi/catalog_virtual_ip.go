package httpapi

import (
	"net/http"

	"lictor/catalog"
)

// A peeredServiceName is a service name in the format of Consul's virtual IP response.
type peeredServiceName struct {
	ServiceName struct{ Name string }
	Peer        string `json:",omitempty"`
}

// setVirtualIPs handles PUT /v1/internal/service-virtual-ip.
func (h catalogHandler) setVirtualIPs(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body virtualIPRequest
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.Service == "" {
		return nil, badRequest("Missing service name")
	}
	assigned, err := catalog.SetManualMethod.Call(r.Context(), h.Caller, rpcHeader(r), &catalog.SetManual{Service: body.Service, Addresses: body.ManualVIPs})
	if err != nil {
		return nil, err
	}
	resp := virtualIPResult{Found: assigned.Found}
	for _, name := range assigned.From {
		service := peeredServiceName{}
		service.ServiceName.Name = name
		resp.UnassignedFrom = append(resp.UnassignedFrom, service)
	}
	return resp, nil
}
