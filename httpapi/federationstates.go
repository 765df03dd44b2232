package httpapi

import (
	"net/http"
	"strings"

	"lictor/catalog"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// federationHandler serves the federation states.
type federationHandler struct{ *Server }

type federationStateReply struct{ State *federationstate.State }

// ifInEffect returns 501 instead of calling serve, whatever the token, if the servers do not federate through mesh gateways.
func (h federationHandler) ifInEffect(serve handler) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		opts := &view.Options{ReadOptions: state.ReadOptions{Consistency: state.Stale}}
		routes, err := view.Read(r.Context(), h.Views, federationstate.RoutesQuery, opts, struct{}{})
		if rpc.CodeOf(err) == rpc.NotImplemented || (err == nil && !routes.Value().InEffect) {
			return nil, federationstate.ErrNotInEffect
		}
		return serve(w, r)
	}
}

// list handles GET /v1/internal/federation-states.
func (h federationHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := read(h.Server, w, r, federationstate.ListQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	return append([]*federationstate.State{}, result.Value()...), nil
}

// get handles GET /v1/internal/federation-state/NAME.
func (h federationHandler) get(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/internal/federation-state/")
	if name == "" {
		return nil, errMissingDatacenterName
	}
	result, err := read(h.Server, w, r, federationstate.ListQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	for _, s := range result.Value() {
		if strings.EqualFold(s.Datacenter, name) {
			return federationStateReply{s}, nil
		}
	}
	w.WriteHeader(http.StatusNotFound)
	return written, nil
}

var errMissingDatacenterName = badRequest("Missing datacenter name")

// gateways handles GET /v1/internal/federation-states/mesh-gateways.
func (h federationHandler) gateways(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := read(h.Server, w, r, federationstate.GatewaysQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	h.checkFiltered(w, r, result.Result)
	gateways := map[string][]*catalog.Entry{}
	for _, s := range result.Value().Rows {
		gateways[s.Datacenter] = s.MeshGateways
	}
	return gateways, nil
}

// deleteFederationState handles DELETE /v1/operator/federation-state/NAME.
func (h operatorHandler) deleteFederationState(_ http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/operator/federation-state/")
	if name == "" {
		return nil, errMissingDatacenterName
	}
	return call(h.Server, r, federationstate.DeleteMethod, &name)
}
