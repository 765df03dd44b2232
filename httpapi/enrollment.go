package httpapi

import (
	"net/http"
	"strings"

	"lictor/internal/enrollment"
	"lictor/internal/rpc"
)

const enrollmentPath = "/v1/operator/cluster"

// enrollmentHandler serves the routes behind lictor cluster.
type enrollmentHandler struct{ *Server }

// callWithBody sends an RPC whose arguments are the request's JSON body.
func callWithBody[A, R any](s *Server, r *http.Request, m rpc.Method[A, R]) (any, error) {
	var args A
	if err := decode(r, &args); err != nil {
		return nil, err
	}
	return call(s, r, m, &args)
}

func (h enrollmentHandler) status(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, enrollment.StatusMethod, &struct{}{})
}

func (h enrollmentHandler) roots(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := read(h.Server, w, r, enrollment.RootsQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	return writeResult(h.Server, w, r, result)
}

func (h enrollmentHandler) targets(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, enrollment.TargetsMethod, &struct{}{})
}

func (h enrollmentHandler) listTokens(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, enrollment.ListTokensMethod, &struct{}{})
}

func (h enrollmentHandler) createToken(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callWithBody(h.Server, r, enrollment.CreateTokenMethod)
}

func (h enrollmentHandler) revokeToken(_ http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, enrollmentPath+"/token/")
	return call(h.Server, r, enrollment.RevokeTokenMethod, &id)
}

func (h enrollmentHandler) remove(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	free, err := boolParameter(q, "free")
	if err != nil {
		return nil, err
	}
	force, err := boolParameter(q, "force")
	if err != nil {
		return nil, err
	}
	node := strings.TrimPrefix(r.URL.Path, enrollmentPath+"/host/")
	removed, err := call(h.Server, r, enrollment.RemoveMethod, &enrollment.RemoveRequest{Node: node, Free: free, Force: force})
	removed.NodeIDUnknown = removed.Host != nil && removed.Host.NodeID == ""
	return removed, err
}

func (h enrollmentHandler) rotateCA(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callWithBody(h.Server, r, enrollment.RotateCAMethod)
}

func (h enrollmentHandler) rotateGossipKey(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, enrollment.RotateGossipMethod, &struct{}{})
}

func (h enrollmentHandler) rotateWANKey(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	force, err := boolParameter(q, "force")
	if err != nil {
		return nil, err
	}
	return call(h.Server, r, enrollment.RotateWANMethod, &force)
}

func (h enrollmentHandler) retire(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callWithBody(h.Server, r, enrollment.RetireMethod)
}

func (h enrollmentHandler) promote(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callWithBody(h.Server, r, enrollment.PromoteMethod)
}

func (h enrollmentHandler) rejoin(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callWithBody(h.Server, r, enrollment.RejoinMethod)
}

func (h enrollmentHandler) adopt(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callWithBody(h.Server, r, enrollment.AdoptMethod)
}
