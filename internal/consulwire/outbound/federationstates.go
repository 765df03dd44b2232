package outbound

import (
	"context"

	wire "lictor/internal/consulwire"
	"lictor/internal/federationstate"
)

// These translations let a Lictor secondary datacenter exchange federation states with a Consul primary, which has no check-and-set.
var (
	federationReads = []namedTranslation{forQuery(federationstate.ListQuery, listFederationStates)}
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

func applyFederationState(ctx context.Context, c *call, op string, s *federationstate.State) (bool, error) {
	err := c.send(ctx, "FederationState.Apply", wire.FederationApplyRequest{Request: c.Request, Op: op, State: wire.ToFederationState(s)})
	return err == nil, err
}
