package consulwire

import (
	"cmp"
	"context"
	"slices"

	"lictor/catalog"
	"lictor/internal/rpc"
)

var healthMethods = map[string]Method{
	"Health.ChecksInState": readMethod(healthChecksInState),
	"Health.NodeChecks":    readMethod(healthNodeChecks),
	"Health.ServiceChecks": readMethod(healthServiceChecks),
	"Health.ServiceNodes":  readMethod(healthServiceNodes),

	"Internal.ServiceGateways": readMethod(healthServiceGateways),
}

// Values of HealthFilterType. Zero includes all instances.
const (
	healthExcludeCritical = 1
	healthOnlyPassing     = 2
)

type HealthStateRequest struct {
	CatalogRequest
	State string
}

type HealthChecksReply struct {
	HealthChecks []*CatalogCheck
	QueryMeta
}

func healthChecksInState(ctx context.Context, a *Adapter, args *HealthStateRequest) (HealthChecksReply, error) {
	checks, meta, err := query(ctx, a, &args.QueryRequest, catalog.ChecksInStateQuery,
		catalog.ChecksInState{Peer: args.PeerName, State: args.State, NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a)})
	rows, canceled := convertInTurn(ctx, args.Token, checks.Rows, toCatalogCheck)
	return HealthChecksReply{rows, meta}, cmp.Or(err, canceled)
}

func healthNodeChecks(ctx context.Context, a *Adapter, args *CatalogNodeRequest) (HealthChecksReply, error) {
	checks, meta, err := query(ctx, a, &args.QueryRequest, catalog.NodeChecksQuery,
		catalog.NodeChecks{Peer: args.PeerName, Node: args.Node, Filter: args.Filter, KeepNilTags: true})
	return HealthChecksReply{checks.Rows, meta}, err
}

func healthServiceChecks(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (HealthChecksReply, error) {
	checks, meta, err := query(ctx, a, &args.QueryRequest, catalog.ServiceChecksQuery,
		catalog.ServiceChecks{Peer: args.PeerName, Service: args.ServiceName, NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a)})
	rows, canceled := convertInTurn(ctx, args.Token, checks.Rows, toCatalogCheck)
	return HealthChecksReply{rows, meta}, cmp.Or(err, canceled)
}

type HealthNodesReply struct {
	Nodes []HealthEntry
	QueryMeta
}

func healthServiceNodes(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (HealthNodesReply, error) {
	if err := args.validate(); err != nil {
		return HealthNodesReply{}, err
	}
	entries, meta, err := queryService(ctx, a, args, catalog.ServiceHealthQuery, catalog.ServiceHealth{
		Service: args.ServiceName, Tags: args.tags(), NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a),
		Connect: args.Connect, Ingress: args.Ingress, Passing: args.HealthFilterType == healthOnlyPassing,
		MergeCentralConfig: args.MergeCentralConfig, Peer: args.PeerName, Imported: args.PeerName != "",
	})
	nodes, canceled := convertInTurn(ctx, args.Token, entries.Rows, ToHealthEntry)
	if args.HealthFilterType == healthExcludeCritical {
		nodes = slices.DeleteFunc(nodes, HealthEntry.critical)
	}
	return HealthNodesReply{nodes, meta}, cmp.Or(err, canceled)
}

// healthServiceGateways lists the gateway instances that route to a service. They are a transparent proxy's endpoints for a Destination.
func healthServiceGateways(ctx context.Context, a *Adapter, args *topologyRequest) (HealthNodesReply, error) {
	r := &CatalogServiceRequest{CatalogRequest: CatalogRequest{QueryRequest: args.QueryRequest}, ServiceName: args.ServiceName,
		Connect: args.ServiceKind == catalog.TerminatingGateway, Ingress: args.ServiceKind == catalog.IngressGateway}
	if !r.Connect && !r.Ingress {
		return HealthNodesReply{}, rpc.Errorf(rpc.Invalid, "invalid gateway kind %q: use terminating-gateway or ingress-gateway", args.ServiceKind)
	}
	reply, err := healthServiceNodes(ctx, a, r)
	reply.Nodes = slices.DeleteFunc(reply.Nodes, func(e HealthEntry) bool { return e.Service.Kind != args.ServiceKind })
	return reply, err
}

func (e HealthEntry) critical() bool {
	return slices.ContainsFunc(e.Checks, func(c *CatalogCheck) bool { return c.Status == catalog.Critical })
}
