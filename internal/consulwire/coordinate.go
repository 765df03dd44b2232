package consulwire

import (
	"context"

	"lictor/catalog/coordinate"
	"lictor/internal/rpc"
)

var coordinateMethods = map[string]Method{
	"Coordinate.Update":          writeMethod(coordinateUpdate),
	"Coordinate.ListDatacenters": readMethod(coordinateListDatacenters),
	"Coordinate.ListNodes":       readMethod(coordinateListNodes),
	"Coordinate.Node":            readMethod(coordinateNode),
}

type coordinateUpdateRequest struct {
	request
	Node    string
	Segment string
	Coord   *coordinate.Coordinate
}

func coordinateUpdate(ctx context.Context, a *Adapter, args *coordinateUpdateRequest) (struct{}, error) {
	return coordinate.UpdateMethod.Call(ctx, a.Caller, args.header(), &coordinate.Update{Node: args.Node, Segment: args.Segment, Coord: args.Coord})
}

func coordinateListDatacenters(ctx context.Context, a *Adapter, args *request) ([]coordinate.Datacenter, error) {
	return coordinate.DatacentersMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &struct{}{})
}

type coordinatesReply struct {
	Coordinates []*coordinate.Entry
	queryMeta
}

func coordinateListNodes(ctx context.Context, a *Adapter, args *catalogRequest) (coordinatesReply, error) {
	found, meta, err := catalogQuery(ctx, a, args, coordinate.NodesQuery, coordinate.Nodes{})
	meta.ResultsFilteredByACLs = found.Filtered && args.Token != ""
	return coordinatesReply{found.Rows, meta}, err
}

func coordinateNode(ctx context.Context, a *Adapter, args *catalogNodeRequest) (coordinatesReply, error) {
	found, meta, err := catalogQuery(ctx, a, &args.catalogRequest, coordinate.NodeQuery, coordinate.OneNode{Node: args.Node})
	return coordinatesReply{found, meta}, err
}
