package httpapi

import (
	"net/http"

	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// upgradeStatus handles GET /v1/operator/upgrade.
func (h operatorHandler) upgradeStatus(_ http.ResponseWriter, r *http.Request) (any, error) {
	return h.callUpgrade(r, raftstore.UpgradeStatusMethod, "the server that received the request runs a release before 0.3.0: send it to an upgraded server")
}

// upgradeFinalize handles POST /v1/operator/upgrade/finalize.
func (h operatorHandler) upgradeFinalize(_ http.ResponseWriter, r *http.Request) (any, error) {
	return h.callUpgrade(r, raftstore.FinalizeUpgradeMethod, "cannot finalize the upgrade: a server runs a release before 0.3.0 (see lictor operator upgrade status); upgrade or remove it first")
}

// callUpgrade calls an upgrade method. tooOld is the error for a server that lacks the method.
func (h operatorHandler) callUpgrade(r *http.Request, method rpc.Method[struct{}, raftstore.UpgradeStatus], tooOld string) (any, error) {
	status, err := call(h.Server, r, method, &struct{}{})
	if err != nil {
		if rpc.IsUnknown(err) {
			err = rpc.Errorf(rpc.Invalid, "%s", tooOld)
		}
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
	if rpc.IsUnknown(err) {
		return nil, rpc.Errorf(rpc.Invalid, "cannot enable WAN federation through mesh gateways: a server runs a release before 0.10.0; upgrade or remove it first")
	}
	if err != nil {
		return nil, err
	}
	return true, nil
}
