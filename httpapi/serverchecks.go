package httpapi

import (
	"net/http"

	"lictor/health/external"
)

// serverChecks handles GET /v1/operator/server-checks.
func (h operatorHandler) serverChecks(_ http.ResponseWriter, r *http.Request) (any, error) {
	status, err := call(h.Server, r, external.StatusMethod, &struct{}{})
	if status.Servers == nil {
		status.Servers = []external.Lease{}
	}
	return status, err
}
