package httpapi

import (
	"net/http"
	"strings"

	"lictor/internal/replicator"
)

// acceptSource handles POST /v1/operator/accept-source.
func (h operatorHandler) acceptSource(_ http.ResponseWriter, r *http.Request) (any, error) {
	source := strings.ToLower(parameters(r).Get("source"))
	if source == "" {
		return nil, badRequest("Missing source: set it to the name of the datacenter to replicate from")
	}
	return call(h.Server, r, replicator.AcceptMethod, &replicator.AcceptRequest{Source: source})
}
