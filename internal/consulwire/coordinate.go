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

type CoordinateUpdateRequest struct {
	Request
	Node    string
	Segment string
	Coord   *coordinate.Coordinate
}

func coordinateUpdate(ctx context.Context, a *Adapter, args *CoordinateUpdateRequest) (struct{}, error) {
	return coordinate.UpdateMethod.Call(ctx, a.Caller, args.header(), &coordinate.Update{Node: args.Node, Segment: args.Segment, Coord: args.Coord})
}

func coordinateListDatacenters(ctx context.Context, a *Adapter, args *Request) ([]coordinate.Datacenter, error) {
	return coordinate.DatacentersMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &struct{}{})
}

type CoordinatesReply struct {
	Coordinates []*coordinate.Entry
	QueryMeta
}

func coordinateListNodes(ctx context.Context, a *Adapter, args *CatalogRequest) (CoordinatesReply, error) {
	found, meta, err := catalogQuery(ctx, a, args, coordinate.NodesQuery, coordinate.Nodes{})
	meta.ResultsFilteredByACLs = found.Filtered && args.Token != ""
	return CoordinatesReply{found.Rows, meta}, err
}

func coordinateNode(ctx context.Context, a *Adapter, args *CatalogNodeRequest) (CoordinatesReply, error) {
	found, meta, err := catalogQuery(ctx, a, &args.CatalogRequest, coordinate.NodeQuery, coordinate.OneNode{Node: args.Node})
	return CoordinatesReply{found, meta}, err
}
