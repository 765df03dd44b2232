package httpapi

import (
	"context"
	"net/http"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// Checks are the checks that are registered on this agent. Rows are shared and are not changed.
type Checks interface {
	// Checks lists them by id.
	Checks() map[string]*catalog.Check
	// CheckRow finds one; nil if there is none.
	CheckRow(id string) *catalog.Check
	// RegisterCheck adds one or replaces the one with its id. The definition is valid. Token is the secret of the
	// request.
	RegisterCheck(ctx context.Context, d *catalog.CheckDefinition, token string) error
	// DeregisterCheck removes one.
	DeregisterCheck(ctx context.Context, id string) error
	// UpdateCheck sets the state of a TTL check.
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
	all := map[string]*catalog.Check{}
	for id, row := range h.Checks.Checks() {
		if onCheck(az, h.Node, row.ServiceName, acl.Read) != nil {
			markFiltered(w, r)
			continue
		}
		keep, err := filter.Keep(row)
		if err != nil {
			return nil, err
		}
		if keep {
			all[id] = row
		}
	}
	return all, nil
}

// onCheck asks for access to a check: to the service that it is of, else to the node.
func onCheck(az acl.Authorizer, node, service string, access acl.Access) error {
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
	if err := h.authorizeRegister(az, d); err != nil {
		return nil, err
	}
	switch {
	case d.Name == "":
		return nil, badRequest("Missing check name")
	case !catalog.ValidStatus(d.Status):
		return nil, badRequest("Bad check status")
	}
	if err := d.Validate(); err != nil {
		return nil, badRequest("Invalid check: " + err.Error())
	}
	return done(w, h.Checks.RegisterCheck(r.Context(), d, token(r)))
}

// authorizeRegister requires write access to the check's service or node, and to that of any check it replaces.
func (h agentCheckHandler) authorizeRegister(az acl.Authorizer, d *catalog.CheckDefinition) error {
	service := ""
	if d.ServiceID != "" {
		row, _ := h.Services.Service(d.ServiceID)
		if row == nil {
			return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", d.ServiceID)
		}
		service = row.Service
	}
	if err := onCheck(az, h.Node, service, acl.Write); err != nil {
		return err
	}
	if old := h.Checks.CheckRow(d.Identity()); old != nil {
		return onCheck(az, h.Node, old.ServiceName, acl.Write)
	}
	return nil
}

// authorizeWrite requires write access to an existing check.
func (h agentCheckHandler) authorizeWrite(r *http.Request, id string) error {
	az, err := h.authorizer(r)
	if err != nil {
		return err
	}
	row := h.Checks.CheckRow(id)
	if row == nil {
		return rpc.Errorf(rpc.NotFound, "Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)
	}
	return onCheck(az, h.Node, row.ServiceName, acl.Write)
}

// deregister handles PUT /v1/agent/check/deregister/ID.
func (h agentCheckHandler) deregister(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/check/deregister/")
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	return done(w, h.Checks.DeregisterCheck(r.Context(), id))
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
	id := strings.TrimPrefix(r.URL.Path, path)
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	return done(w, h.Checks.UpdateCheck(r.Context(), id, status, parameters(r).Get("note")))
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
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	return done(w, h.Checks.UpdateCheck(r.Context(), id, update.Status, update.Output))
}
