package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/acl"
)

// Maintenance enables or disables maintenance mode for this node. An empty reason selects the default text.
type Maintenance func(ctx context.Context, enable bool, reason, token string) error

// nodeMaintenance handles PUT /v1/agent/maintenance, with ?enable and ?reason.
func (h agentServiceHandler) nodeMaintenance(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Node, h.Node, acl.Write); err != nil {
		return nil, err
	}
	enable, err := parseEnable(r)
	if err != nil {
		return nil, err
	}
	if err := h.checkTargetNode(r); err != nil {
		return nil, err
	}
	return emptyResponse(w, h.SetNodeMaintenance(r.Context(), enable, parameters(r).Get("reason"), requestToken(r)))
}

// serviceMaintenance handles PUT /v1/agent/service/maintenance/ID, with ?enable and ?reason.
func (h agentServiceHandler) serviceMaintenance(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/maintenance/")
	if id == "" {
		return nil, badRequest("Missing service ID")
	}
	enable, err := parseEnable(r)
	if err != nil {
		return nil, err
	}
	if h.isClusterService(id) {
		m := &catalog.SetMaintenance{Node: clusterreg.Node, ServiceID: id, Enable: enable, Reason: parameters(r).Get("reason")}
		return emptyResponse(w, callCluster(h.Server, r, catalog.SetMaintenanceMethod, m))
	}
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	if err := h.checkTargetNode(r); err != nil {
		return nil, err
	}
	return emptyResponse(w, h.Services.SetServiceMaintenance(r.Context(), id, enable, parameters(r).Get("reason"), requestToken(r)))
}

// checkTargetNode rejects a request whose ?expect-node names another node, as can happen behind a load balancer.
func (h agentServiceHandler) checkTargetNode(r *http.Request) error {
	if node := parameters(r).Get("expect-node"); node != "" && !strings.EqualFold(node, h.Node) {
		return &statusError{http.StatusConflict, "This agent is not node " + strconv.Quote(node) + ": connect to that node's agent directly"}
	}
	return nil
}

// parseEnable parses the required ?enable parameter.
func parseEnable(r *http.Request) (bool, error) {
	q := parameters(r)
	if !q.Has("enable") {
		return false, badRequest("Missing value for enable")
	}
	enabled, err := strconv.ParseBool(q.Get("enable"))
	if err != nil {
		return false, badRequest("Invalid value for enable: " + strconv.Quote(q.Get("enable")))
	}
	return enabled, nil
}
