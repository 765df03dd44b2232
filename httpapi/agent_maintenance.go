package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"lictor/internal/acl"
)

// Maintenance takes this node out of service or back; the reason "" stands for a default text.
type Maintenance func(ctx context.Context, on bool, reason, token string) error

// nodeMaintenance handles PUT /v1/agent/maintenance, with ?enable and ?reason.
func (h agentServiceHandler) nodeMaintenance(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Node, h.Node, acl.Write); err != nil {
		return nil, err
	}
	on, err := enable(r)
	if err != nil {
		return nil, err
	}
	if err := h.checkTargetNode(r); err != nil {
		return nil, err
	}
	return done(w, h.Maintain(r.Context(), on, parameters(r).Get("reason"), token(r)))
}

// serviceMaintenance handles PUT /v1/agent/service/maintenance/ID, with ?enable and ?reason.
func (h agentServiceHandler) serviceMaintenance(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/maintenance/")
	if id == "" {
		return nil, badRequest("Missing service ID")
	}
	on, err := enable(r)
	if err != nil {
		return nil, err
	}
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	if err := h.checkTargetNode(r); err != nil {
		return nil, err
	}
	return done(w, h.Services.SetServiceMaintenance(r.Context(), id, on, parameters(r).Get("reason"), token(r)))
}

// checkTargetNode rejects a request whose ?expect-node names another node, as can happen behind a load balancer.
func (h agentServiceHandler) checkTargetNode(r *http.Request) error {
	if node := parameters(r).Get("expect-node"); node != "" && !strings.EqualFold(node, h.Node) {
		return &statusError{http.StatusConflict, "This agent is not node " + strconv.Quote(node) + ": connect to that node's agent directly"}
	}
	return nil
}

// enable reads ?enable, which must be there.
func enable(r *http.Request) (bool, error) {
	q := parameters(r)
	if !q.Has("enable") {
		return false, badRequest("Missing value for enable")
	}
	on, err := strconv.ParseBool(q.Get("enable"))
	if err != nil {
		return false, badRequest("Invalid value for enable: " + strconv.Quote(q.Get("enable")))
	}
	return on, nil
}
