package federationstate

import (
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// EnableMethod starts the use of Feature in a datacenter that was not founded with it. It requires operator:write.
var EnableMethod = rpc.Method[struct{}, struct{}]{Name: "Operator.EnableGatewayFederation", Idempotent: true, Class: rpc.ClassOperator,
	Feature: "WAN federation through mesh gateways"}

// KeepEnabled requires Feature in an imported state if the state that it replaces does. A Consul snapshot cannot tell whether its
// datacenter federated through gateways: every Consul leader stores federation states.
func KeepEnabled(imported, current *state.Tx) error {
	requirement := raftstore.RequiredReleases.Get(current, Feature)
	if requirement == nil {
		return nil
	}
	_, err := requirement.Apply(imported)
	return err
}
