package httpapi

import (
	"context"
	"net/http"
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// Checks is the registry of this agent's health checks. Returned checks are shared and must not be modified.
type Checks interface {
	// Checks returns all checks by ID.
	Checks() map[string]*catalog.Check
	// CheckRow returns a check, or nil if it is not registered.
	CheckRow(id string) *catalog.Check
	// RegisterCheck adds or replaces a check. The definition must be valid, and token is the request's secret.
	RegisterCheck(ctx context.Context, d *catalog.CheckDefinition, token string) error
	// DeregisterCheck removes a check.
	DeregisterCheck(ctx context.Context, id string) error
	// UpdateCheck sets the status and output of a TTL check.
	UpdateCheck(ctx context.Context, id, status, output string) error
}

// agentCheckHandler serves the checks registered with this agent.
type agentCheckHandler struct{ *Server }

// list handles GET /v1/agent/checks, with ?filter.
func (h agentCheckHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	az, err := h.authorizer(r)
	if err != nil {
		return nil, err
	}
	filter, err := catalog.NewFilter[*catalog.Check](parameters(r).Get("filter"))
	if err != nil {
		return nil, err
	}
	all, err := h.registrations(w, r, clusterreg.Selection{SkipInstances: true})
	if err != nil {
		return nil, err
	}
	checks := map[string]*catalog.Check{}
	for id, check := range all.checksByID() {
		if requireCheckAccess(az, check.Node, check.ServiceName, acl.Read) != nil {
			markFiltered(w, r)
			continue
		}
		keep, err := filter.Keep(check)
		if err != nil {
			return nil, err
		}
		if keep {
			checks[id] = check
		}
	}
	return checks, nil
}

// requireCheckAccess requires access to a check's service, or to the node if service is empty.
func requireCheckAccess(az acl.Authorizer, node, service string, access acl.Access) error {
	if service != "" {
		return acl.Require(az, acl.Service, service, access)
	}
	return acl.Require(az, acl.Node, node, access)
}

// register handles PUT /v1/agent/check/register.
func (h agentCheckHandler) register(w http.ResponseWriter, r *http.Request) (any, error) {
	az, err := h.authorizer(r)
	if err != nil {
		return nil, err
	}
	d, err := decodeCheck(r)
	if err != nil {
		return nil, err
	}
	if h.isClusterService(d.ServiceID) {
		return emptyResponse(w, clusterRegistrationHandler(h).registerCheck(r, d))
	}
	if err := h.authorizeRegister(az, d); err != nil {
		return nil, err
	}
	if err := validateCheck(d); err != nil {
		return nil, err
	}
	return emptyResponse(w, h.Checks.RegisterCheck(r.Context(), d, requestToken(r)))
}

// validateCheck validates the body of /v1/agent/check/register.
func validateCheck(d *catalog.CheckDefinition) error {
	switch {
	case d.Name == "":
		return badRequest("Missing check name")
	case !catalog.ValidStatus(d.Status):
		return badRequest("Bad check status")
	}
	if err := d.Validate(); err != nil {
		return badRequest("Invalid check: " + err.Error())
	}
	return nil
}

// authorizeRegister requires write access to the check's service or node, and to that of any check it replaces.
func (h agentCheckHandler) authorizeRegister(az acl.Authorizer, d *catalog.CheckDefinition) error {
	service := ""
	if d.ServiceID != "" {
		instance, _ := h.Services.Service(d.ServiceID)
		if instance == nil {
			return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", d.ServiceID)
		}
		service = instance.Service
	}
	if err := requireCheckAccess(az, h.Node, service, acl.Write); err != nil {
		return err
	}
	if old := h.Checks.CheckRow(d.Identity()); old != nil {
		return requireCheckAccess(az, h.Node, old.ServiceName, acl.Write)
	}
	return nil
}

// authorizeWrite requires write access to an existing check.
func (h agentCheckHandler) authorizeWrite(r *http.Request, id string) error {
	az, err := h.authorizer(r)
	if err != nil {
		return err
	}
	check := h.Checks.CheckRow(id)
	if check == nil {
		return rpc.Errorf(rpc.NotFound, "Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)
	}
	return requireCheckAccess(az, h.Node, check.ServiceName, acl.Write)
}

// deregister handles PUT /v1/agent/check/deregister/ID.
func (h agentCheckHandler) deregister(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/check/deregister/")
	if h.isClusterCheck(id) {
		return emptyResponse(w, callCluster(h.Server, r, clusterreg.DeregisterMethod, &clusterreg.Deregister{CheckID: id}))
	}
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	return emptyResponse(w, h.Checks.DeregisterCheck(r.Context(), id))
}

// markPassing handles PUT /v1/agent/check/pass/ID, with ?note.
func (h agentCheckHandler) markPassing(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.setStatus(w, r, "/v1/agent/check/pass/", catalog.Passing)
}

// markWarning handles PUT /v1/agent/check/warn/ID, with ?note.
func (h agentCheckHandler) markWarning(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.setStatus(w, r, "/v1/agent/check/warn/", catalog.Warning)
}

// markCritical handles PUT /v1/agent/check/fail/ID, with ?note.
func (h agentCheckHandler) markCritical(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.setStatus(w, r, "/v1/agent/check/fail/", catalog.Critical)
}

func (h agentCheckHandler) setStatus(w http.ResponseWriter, r *http.Request, path, status string) (any, error) {
	return emptyResponse(w, h.heartbeat(r, strings.TrimPrefix(r.URL.Path, path), status, parameters(r).Get("note")))
}

// heartbeat updates a TTL check of this agent or of the cluster.
func (h agentCheckHandler) heartbeat(r *http.Request, id, status, output string) error {
	if h.isClusterCheck(id) {
		return callCluster(h.Server, r, clusterreg.HeartbeatMethod, &clusterreg.Heartbeat{CheckID: id, Status: status, Output: output})
	}
	if err := h.authorizeWrite(r, id); err != nil {
		return err
	}
	return h.Checks.UpdateCheck(r.Context(), id, status, output)
}

// update handles PUT /v1/agent/check/update/ID.
func (h agentCheckHandler) update(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/check/update/")
	var update struct{ Status, Output string }
	if err := decode(r, &update, nil); err != nil {
		return nil, err
	}
	if update.Status == "" || !catalog.ValidStatus(update.Status) {
		return nil, badRequest("Invalid check status: '" + update.Status + "'")
	}
	return emptyResponse(w, h.heartbeat(r, id, update.Status, update.Output))
}
