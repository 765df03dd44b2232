package httpapi

import (
	"net/http"

	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// upgradeStatus handles GET /v1/operator/upgrade.
func (h operatorHandler) upgradeStatus(_ http.ResponseWriter, r *http.Request) (any, error) {
	return h.callUpgrade(r, raftstore.UpgradeStatusMethod)
}

// upgradeFinalize handles POST /v1/operator/upgrade/finalize.
func (h operatorHandler) upgradeFinalize(_ http.ResponseWriter, r *http.Request) (any, error) {
	return h.callUpgrade(r, raftstore.FinalizeUpgradeMethod)
}

// callUpgrade calls an upgrade method.
func (h operatorHandler) callUpgrade(r *http.Request, method rpc.Method[struct{}, raftstore.UpgradeStatus]) (any, error) {
	status, err := call(h.Server, r, method, &struct{}{})
	if err != nil {
		return nil, err
	}
	// Empty lists are encoded as [], not null.
	status.Features = append([]raftstore.UsedFeature{}, status.Features...)
	status.Pending = append([]string{}, status.Pending...)
	return status, nil
}

// enableGatewayFederation handles POST /v1/operator/gateway-federation/enable.
func (h operatorHandler) enableGatewayFederation(_ http.ResponseWriter, r *http.Request) (any, error) {
	_, err := call(h.Server, r, federationstate.EnableMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	return true, nil
}
