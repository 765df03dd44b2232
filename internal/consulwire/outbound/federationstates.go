package outbound

import (
	"context"
	"maps"
	"slices"

	"lictor/internal/acl"
	wire "lictor/internal/consulwire"
	"lictor/internal/federationstate"
)

// These translations let a Lictor secondary datacenter exchange federation states with a Consul primary, which has no check-and-set.
// They also let a client agent of Consul servers read the gateways of other datacenters.
var (
	federationReads = []namedTranslation{forQuery(federationstate.ListQuery, listFederationStates), forQuery(federationstate.GatewaysQuery, listStoredGateways)}
	federationCalls = []namedTranslation{
		forMethod(federationstate.ReportMethod, func(ctx context.Context, c *call, r *federationstate.Report) (bool, error) {
			if err := r.State.Validate(); err != nil {
				return false, err
			}
			return applyFederationState(ctx, c, "upsert", r.State)
		}),
		forMethod(federationstate.DeleteMethod, func(ctx context.Context, c *call, datacenter *string) (bool, error) {
			return applyFederationState(ctx, c, "delete", &federationstate.State{Datacenter: *datacenter})
		}),
	}
)

func listFederationStates(ctx context.Context, c *call, _ *struct{}) ([]*federationstate.State, wire.QueryMeta, error) {
	reply, err := invoke[wire.FederationListReply](ctx, c, "FederationState.List", c.QueryRequest)
	return wire.ConvertRows(reply.States, wire.FromFederationState), reply.QueryMeta, err
}

func listStoredGateways(ctx context.Context, c *call, _ *struct{}) (acl.Listing[*federationstate.State], wire.QueryMeta, error) {
	reply, err := invoke[wire.FederationGatewaysReply](ctx, c, "FederationState.ListMeshGateways", c.QueryRequest)
	maps.DeleteFunc(reply.DatacenterNodes, func(_ string, gateways []wire.HealthEntry) bool { return len(gateways) == 0 })
	return listingOf(slices.Sorted(maps.Keys(reply.DatacenterNodes)), func(name string) *federationstate.State {
		return &federationstate.State{Datacenter: name, MeshGateways: wire.ConvertRows(reply.DatacenterNodes[name], fromHealthEntry)}
	}, reply.QueryMeta), reply.QueryMeta, err
}

func applyFederationState(ctx context.Context, c *call, op string, s *federationstate.State) (bool, error) {
	err := c.send(ctx, "FederationState.Apply", wire.FederationApplyRequest{Request: c.Request, Op: op, State: wire.ToFederationState(s)})
	return err == nil, err
}
