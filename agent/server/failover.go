package server

import (
	"context"
	"slices"

	"lictor/catalog/preparedquery"
	"lictor/internal/rpc"
)

// queryFailover runs prepared queries in other datacenters.
type queryFailover struct{ server *Server }

// Nearest implements preparedquery.Remotes.
func (o queryFailover) Nearest() []string {
	own := o.server.Settings.Node.Datacenter
	return slices.DeleteFunc(o.server.Federation.DatacenterNames(), func(dc string) bool { return dc == own })
}

// Search implements preparedquery.Remotes.
func (o queryFailover) Search(ctx context.Context, datacenter, token string, s *preparedquery.Search) (*preparedquery.Response, error) {
	return preparedquery.SearchMethod.Call(ctx, o.server, rpc.Header{Token: token, Datacenter: datacenter, Agent: rpc.OriginOf(ctx).Agent}, s)
}
