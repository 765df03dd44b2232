package httpapi

import (
	"context"
	"net/http"

	"lictor/internal/acl"
)

// Process is the running agent as a whole.
type Process interface {
	// Self is what /v1/agent/self shows.
	Self(ctx context.Context) (any, error)
	// Host is what /v1/agent/host shows.
	Host() (any, error)
	// Version is what /v1/agent/version shows.
	Version() any
	// Ready returns why the agent cannot serve current data, or nil. With voter, it must be a server with a vote.
	Ready(ctx context.Context, voter bool) error
	// Reload reads the configuration again.
	Reload() error
	// AtRest tells what is kept under which key.
	AtRest() (any, error)
	// RotateAtRest brings all that is kept under the key that writes, and tells what AtRest does.
	RotateAtRest(ctx context.Context) (any, error)
	// Leave leaves the cluster, after which the agent ends.
	Leave(ctx context.Context) error
}

// agentHandler serves the agent's status, lifecycle, gossip membership, metrics and logs.
type agentHandler struct{ *Server }

// ready handles GET /v1/agent/ready, for readiness probes. It needs no token.
func (h agentHandler) ready(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.Process.Ready(r.Context(), parameters(r).Has("voter")); err != nil {
		return nil, &statusError{http.StatusServiceUnavailable, err.Error()}
	}
	return true, nil
}

// self handles GET /v1/agent/self.
func (h agentHandler) self(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Read); err != nil {
		return nil, err
	}
	return h.Process.Self(r.Context())
}

// host handles GET /v1/agent/host.
func (h agentHandler) host(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Operator, "", acl.Read); err != nil {
		return nil, err
	}
	return h.Process.Host()
}

// security handles GET /v1/agent/security.
func (h agentHandler) security(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Read); err != nil {
		return nil, err
	}
	return h.Security(), nil
}

// version handles GET /v1/agent/version. It requires no token.
func (h agentHandler) version(http.ResponseWriter, *http.Request) (any, error) {
	return h.Process.Version(), nil
}

// reload handles PUT /v1/agent/reload.
func (h agentHandler) reload(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Write); err != nil {
		return nil, err
	}
	return done(w, h.Process.Reload())
}

// atRest handles GET /v1/agent/at-rest.
func (h agentHandler) atRest(_ http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Read); err != nil {
		return nil, err
	}
	return h.Process.AtRest()
}

// rotateAtRest handles PUT /v1/agent/at-rest/rotate.
func (h agentHandler) rotateAtRest(_ http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Write); err != nil {
		return nil, err
	}
	return h.Process.RotateAtRest(r.Context())
}

// leave handles PUT /v1/agent/leave. It responds after leaving the cluster, just before shutdown.
func (h agentHandler) leave(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Write); err != nil {
		return nil, err
	}
	return done(w, h.Process.Leave(r.Context()))
}

// done is the empty answer of what has nothing to say but that it worked.
func done(w http.ResponseWriter, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	w.Header()["Content-Type"] = jsonType
	w.WriteHeader(http.StatusOK)
	return written, nil
}
