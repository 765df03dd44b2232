package consulwire

import (
	"context"
	"slices"

	"lictor/catalog"
)

var healthMethods = map[string]Method{
	"Health.ChecksInState": readMethod(healthChecksInState),
	"Health.NodeChecks":    readMethod(healthNodeChecks),
	"Health.ServiceChecks": readMethod(healthServiceChecks),
	"Health.ServiceNodes":  readMethod(healthServiceNodes),
}

// Values of HealthFilterType. Zero includes all instances.
const (
	healthExcludeCritical = 1
	healthOnlyPassing     = 2
)

type healthStateRequest struct {
	catalogRequest
	State string
}

type healthChecksReply struct {
	HealthChecks []*catalogCheck
	queryMeta
}

func healthChecksInState(ctx context.Context, a *Adapter, args *healthStateRequest) (healthChecksReply, error) {
	checks, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(catalog.ChecksInStateQuery, args.PeerName),
		catalog.ChecksInState{Peer: args.PeerName, State: args.State, NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a)})
	return healthChecksReply{convertRows(checks.Rows, toCatalogCheck), meta}, err
}

func healthNodeChecks(ctx context.Context, a *Adapter, args *catalogNodeRequest) (healthChecksReply, error) {
	checks, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(catalog.NodeChecksQuery, args.PeerName),
		catalog.NodeChecks{Peer: args.PeerName, Node: args.Node, Filter: args.Filter, KeepNilTags: true})
	return healthChecksReply{checks.Rows, meta}, err
}

func healthServiceChecks(ctx context.Context, a *Adapter, args *catalogServiceRequest) (healthChecksReply, error) {
	checks, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(catalog.ServiceChecksQuery, args.PeerName),
		catalog.ServiceChecks{Peer: args.PeerName, Service: args.ServiceName, NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a)})
	return healthChecksReply{convertRows(checks.Rows, toCatalogCheck), meta}, err
}

type healthNodesReply struct {
	Nodes []healthEntry
	queryMeta
}

func healthServiceNodes(ctx context.Context, a *Adapter, args *catalogServiceRequest) (healthNodesReply, error) {
	if err := args.validate(); err != nil {
		return healthNodesReply{}, err
	}
	entries, meta, err := queryService(ctx, a, args, catalog.ServiceHealthQuery, catalog.ServiceHealth{
		Service: args.ServiceName, Tags: args.tags(), NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a),
		Connect: args.Connect, Ingress: args.Ingress, Passing: args.HealthFilterType == healthOnlyPassing,
		MergeCentralConfig: args.MergeCentralConfig, Peer: args.PeerName, Imported: args.PeerName != "",
	})
	nodes := convertRows(entries.Rows, toHealthEntry)
	if args.HealthFilterType == healthExcludeCritical {
		nodes = slices.DeleteFunc(nodes, healthEntry.critical)
	}
	return healthNodesReply{nodes, meta}, err
}

func (e healthEntry) critical() bool {
	return slices.ContainsFunc(e.Checks, func(c *catalogCheck) bool { return c.Status == catalog.Critical })
}
