package httpapi

import (
	"net/http"

	"lictor/kv/replication"
)

// kvReplication handles GET /v1/operator/kv-replication.
func (h operatorHandler) kvReplication(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, replication.StatusMethod, &struct{}{})
}
