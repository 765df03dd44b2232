package httpapi

import (
	"net/http"

	"lictor/raftstore"
)

// statusHandler serves /v1/status.
type statusHandler struct{ *Server }

// leader handles GET /v1/status/leader: the address of the leader, or "" if none is known.
func (h statusHandler) leader(w http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, raftstore.LeaderMethod, &struct{}{})
}

// peers handles GET /v1/status/peers: the addresses of the servers.
func (h statusHandler) peers(w http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, raftstore.PeersMethod, &struct{}{})
}
