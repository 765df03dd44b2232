package consulwire

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
)

// A FederationState lists the mesh gateways of a datacenter.
type FederationState struct {
	Datacenter                                   string
	MeshGateways                                 []HealthEntry
	UpdatedAt                                    time.Time
	PrimaryModifyIndex, CreateIndex, ModifyIndex uint64
}

// ToFederationState converts a stored state.
func ToFederationState(s *federationstate.State) *FederationState {
	return &FederationState{Datacenter: s.Datacenter, MeshGateways: ConvertRows(s.MeshGateways, ToHealthEntry), UpdatedAt: s.UpdatedAt,
		PrimaryModifyIndex: s.PrimaryModifyIndex, CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex}
}

// FromFederationState converts a state of Consul, which the caller must validate. It returns an empty state for nil.
func FromFederationState(s *FederationState) *federationstate.State {
	s = cmp.Or(s, new(FederationState))
	gateways := ConvertRows(s.MeshGateways, func(e HealthEntry) *catalog.Entry {
		service := FromCatalogService(e.Service)
		if service != nil && e.Node != nil {
			service.Node = e.Node.Node
		}
		return &catalog.Entry{Node: e.Node, Service: service, Checks: e.Checks}
	})
	return &federationstate.State{Datacenter: s.Datacenter, MeshGateways: gateways, UpdatedAt: s.UpdatedAt,
		PrimaryModifyIndex: s.PrimaryModifyIndex, CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex}
}

// A FederationApplyRequest stores or deletes a state in the primary datacenter.
type FederationApplyRequest struct {
	Request
	Op    string // "upsert" or "delete"
	State *FederationState
}

func federationApply(ctx context.Context, a *Adapter, args *FederationApplyRequest) (bool, error) {
	state := FromFederationState(args.State)
	switch args.Op {
	case "upsert":
		return federationstate.ReportMethod.Call(ctx, a.Caller, args.header(), &federationstate.Report{State: state})
	case "delete":
		return federationstate.DeleteMethod.Call(ctx, a.Caller, args.header(), &state.Datacenter)
	}
	return false, rpc.Errorf(rpc.Invalid, "invalid federation state operation %q", args.Op)
}

// ifStoring serves a method with stored while gateway federation is in effect, here and in the datacenter that executes it.
func ifStoring(stored, otherwise Method) Method {
	return Method{Write: stored.Write, Serve: func(ctx context.Context, a *Adapter, args []byte) (any, error) {
		if a.GatewayFederation != nil && a.GatewayFederation() {
			if reply, err := stored.Serve(ctx, a, args); rpc.CodeOf(err) != rpc.NotImplemented {
				return reply, err
			}
		}
		return otherwise.Serve(ctx, a, args)
	}}
}

func storedGet(ctx context.Context, a *Adapter, args *federationGetRequest) (federationGetReply, error) {
	target := args.QueryRequest
	target.Datacenter = args.TargetDatacenter
	states, meta, err := query(ctx, a, &target, federationstate.ListQuery, struct{}{})
	reply := federationGetReply{QueryMeta: meta}
	if i := slices.IndexFunc(states, func(s *federationstate.State) bool { return strings.EqualFold(s.Datacenter, args.Datacenter) }); i >= 0 {
		reply.State = ToFederationState(states[i])
	}
	return reply, err
}

func storedList(ctx context.Context, a *Adapter, args *QueryRequest) (FederationListReply, error) {
	states, meta, err := query(ctx, a, args, federationstate.ListQuery, struct{}{})
	return FederationListReply{ConvertRows(states, ToFederationState), meta}, err
}

func storedMeshGateways(ctx context.Context, a *Adapter, args *QueryRequest) (FederationGatewaysReply, error) {
	states, meta, err := query(ctx, a, args, federationstate.GatewaysQuery, struct{}{})
	reply := FederationGatewaysReply{map[string][]HealthEntry{}, meta}
	for _, s := range states.Rows {
		reply.DatacenterNodes[s.Datacenter] = ConvertRows(s.MeshGateways, ToHealthEntry)
	}
	return reply, err
}
