package httpapi

import (
	"net/http"
	"strings"

	"lictor/catalog"
)

// maintenance handles PUT /v1/catalog/maintenance/NODE, with ?service, ?enable and ?reason.
func (h catalogHandler) maintenance(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	m := &catalog.SetMaintenance{Node: strings.TrimPrefix(r.URL.Path, "/v1/catalog/maintenance/"), ServiceID: q.Get("service"), Reason: q.Get("reason")}
	switch {
	case m.Node == "":
		return nil, badRequest("Missing node name")
	case m.ServiceID == "" && q.Has("service"): // such as an unset variable in a script
		return nil, badRequest("Missing service ID: omit the service parameter to change the whole node")
	}
	var err error
	if m.Enable, err = parseEnable(r); err != nil {
		return nil, err
	}
	return catalog.SetMaintenanceMethod.Call(r.Context(), h.Caller, rpcHeader(r), m)
}
