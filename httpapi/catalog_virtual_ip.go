package httpapi

import (
	"net/http"

	"lictor/catalog"
)

// namedService is a service by the names that clients know.
type namedService struct {
	ServiceName struct{ Name string }
	Peer        string `json:",omitempty"`
}

// setVirtualIPs handles PUT /v1/internal/service-virtual-ip.
func (h catalogHandler) setVirtualIPs(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body struct {
		Service    string
		ManualVIPs []string
	}
	if err := decode(r, &body, nil); err != nil {
		return nil, err
	}
	if body.Service == "" {
		return nil, badRequest("Missing service name")
	}
	moved, err := catalog.SetManualMethod.Call(r.Context(), h.Caller, header(r), &catalog.SetManual{Service: body.Service, Addresses: body.ManualVIPs})
	if err != nil {
		return nil, err
	}
	answer := struct {
		Found          bool
		UnassignedFrom []namedService
	}{Found: moved.Found}
	for _, name := range moved.From {
		one := namedService{}
		one.ServiceName.Name = name
		answer.UnassignedFrom = append(answer.UnassignedFrom, one)
	}
	return answer, nil
}
