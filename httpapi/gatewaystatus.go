package httpapi

import (
	"net/http"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// gatewayFederation handles GET /v1/operator/gateway-federation. A secondary that has never reached its primary can verify no token
// but its recovery token, which has agent:write.
func (h operatorHandler) gatewayFederation(_ http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Operator, "", acl.Read); err != nil && h.require(r, acl.Agent, h.Node, acl.Write) != nil {
		return nil, err
	}
	if h.GatewayStatus == nil {
		return nil, rpc.Errorf(rpc.Invalid, "this is a client agent: only servers federate, so send the request to a server")
	}
	return h.GatewayStatus(), nil
}
