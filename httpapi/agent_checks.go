package httpapi

import (
	"net/http"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/registry"
)

// agentCheckHandler serves the checks of the Registry.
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
	all, err := h.registrations(w, r, registry.Selection{SkipInstances: true})
	if err != nil {
		return nil, err
	}
	return compute(h.Server, r, func(work *fairqueue.Work) (any, error) {
		checks := map[string]*catalog.Check{}
		registered, hidden := all.ChecksByID(), 0
		for id, check := range registered {
			work.Count(fairqueue.RowCost)
			if registry.RequireCheckAccess(az, check.Node, check.ServiceName, acl.Read) != nil {
				hidden++
				continue
			}
			keep, err := filter.KeepFor(work, check)
			if err != nil {
				return nil, err
			}
			if keep {
				checks[id] = check
			}
		}
		if hidden > 0 || all.Filtered {
			h.filteredByACLs(w, r, hidden == len(registered))
		}
		return checks, nil
	})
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
	return emptyResponse(w, h.Registry.RegisterCheck(r.Context(), h.registryRequest(r).Resolved(az), d))
}

// deregister handles PUT /v1/agent/check/deregister/ID.
func (h agentCheckHandler) deregister(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/check/deregister/")
	return emptyResponse(w, h.Registry.DeregisterCheck(r.Context(), h.registryRequest(r), id))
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

// heartbeat updates a TTL check.
func (h agentCheckHandler) heartbeat(r *http.Request, id, status, output string) error {
	return h.Registry.UpdateCheck(r.Context(), h.registryRequest(r), registry.Heartbeat{CheckID: id, Status: status, Output: output})
}

// update handles PUT /v1/agent/check/update/ID.
func (h agentCheckHandler) update(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/check/update/")
	var update checkUpdate
	if err := decodeWith(newRegistrationDecoder, r, &update); err != nil {
		return nil, err
	}
	if update.Status == "" || !catalog.ValidStatus(update.Status) {
		return nil, badRequest("Invalid check status: '" + update.Status + "'")
	}
	return emptyResponse(w, h.heartbeat(r, id, update.Status, update.Output))
}
