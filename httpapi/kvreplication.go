package httpapi

import (
	"net/http"

	"lictor/kv/replication"
)

// kvReplication answers GET /v1/operator/kv-replication.
func (s *Server) kvReplication(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(s, r, replication.StatusMethod, &struct{}{})
}
