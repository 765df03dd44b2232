package consulexport

import (
	"lictor/internal/foundation/consulversion"
	"lictor/internal/snapshot/consulsnap"
)

// writeFederationStates writes each state as the request that stores it, and the table's index.
func (s *source) writeFederationStates(out *encoder) {
	if len(s.federation) == 0 {
		return
	}
	if !out.version.Has(consulversion.FederationStates) {
		out.omitted["Federation states"] = len(s.federation)
		return
	}
	for _, state := range s.federation {
		for _, gateway := range state.MeshGateways {
			for i, check := range gateway.Checks {
				gateway.Checks[i] = withoutThresholds(check, out)
			}
		}
		out.row(consulsnap.FederationState, fields{"Op": "upsert", "State": out.fields(state)})
	}
	out.row(consulsnap.Index, fields{"Key": "federation-states", "Value": s.index})
}
