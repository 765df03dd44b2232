package consulwire

import (
	"cmp"
	"context"
	"errors"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
)

var preparedQueryCalls = []namedTranslation{
	forMethod(preparedquery.CreateMethod, func(ctx context.Context, c *call, s *preparedquery.Set) (string, error) {
		return applyPreparedQuery(ctx, c, "create", s.Query)
	}),
	forMethod(preparedquery.UpdateMethod, func(ctx context.Context, c *call, s *preparedquery.Set) (bool, error) {
		_, err := applyPreparedQuery(ctx, c, "update", s.Query)
		return true, err
	}),
	forMethod(preparedquery.DeleteMethod, func(ctx context.Context, c *call, d *preparedquery.Delete) (bool, error) {
		_, err := applyPreparedQuery(ctx, c, "delete", preparedquery.Query{ID: d.ID})
		return true, err
	}),
	forMethod(preparedquery.FailoverMethod, func(ctx context.Context, c *call, r *preparedquery.FailoverRequest) (*preparedquery.Response, error) {
		found, _, err := executePreparedQuery(ctx, c, &r.Execute)
		return found, err
	}),
	forMethod(preparedquery.SearchMethod, searchDatacenter),
}

var preparedQueryReads = []namedTranslation{
	forQuery(preparedquery.ListQuery, func(ctx context.Context, c *call, _ *preparedquery.List) (catalog.Listing[*preparedquery.Query], queryMeta, error) {
		return readPreparedQueries(ctx, c, "PreparedQuery.List", "")
	}),
	forQuery(preparedquery.GetQuery, func(ctx context.Context, c *call, q *preparedquery.Get) (catalog.Listing[*preparedquery.Query], queryMeta, error) {
		return readPreparedQueries(ctx, c, "PreparedQuery.Get", q.ID)
	}),
	forQuery(preparedquery.ExplainQuery, explainPreparedQuery),
	forQuery(preparedquery.ExecuteQuery, executePreparedQuery),
}

func applyPreparedQuery(ctx context.Context, c *call, op string, q preparedquery.Query) (id string, err error) {
	if err := cmp.Or(c.requirePeering(q.Service.Peer), c.requireVersion(len(q.Service.Failover.Targets) > 0, 13, "Failover.Targets")); err != nil {
		return "", err
	}
	return invoke[string](ctx, c, "PreparedQuery.Apply", preparedQueryApplyRequest{c.request, op, q})
}

func readPreparedQueries(ctx context.Context, c *call, method, id string) (catalog.Listing[*preparedquery.Query], queryMeta, error) {
	reply, err := invoke[preparedQueriesReply](ctx, c, method, preparedQueryGetRequest{c.queryRequest, id})
	return listingOf(reply.Queries, unchanged, reply.queryMeta), reply.queryMeta, err
}

func explainPreparedQuery(ctx context.Context, c *call, q *preparedquery.Explain) (*preparedquery.Query, queryMeta, error) {
	reply, err := invoke[preparedQueryExplainReply](ctx, c, "PreparedQuery.Explain",
		preparedQueryExecuteRequest{queryRequest: c.queryRequest, QueryIDOrName: q.Name, Agent: catalogSource{Datacenter: c.Datacenter, Segment: q.Segment}})
	if errors.Is(err, preparedquery.ErrNotFound) {
		return nil, volatileMeta, nil
	}
	return reply.Query, reply.asVolatile(), err
}

// executePreparedQuery leaves the failover and the order to the server.
func executePreparedQuery(ctx context.Context, c *call, q *preparedquery.Execute) (*preparedquery.Response, queryMeta, error) {
	if q.Near == preparedquery.NearAgent {
		q.Near = q.Agent
	}
	reply, err := invoke[preparedQueryExecuteReply](ctx, c, "PreparedQuery.Execute", preparedQueryExecuteRequest{
		queryRequest: c.queryRequest, QueryIDOrName: q.Name, Connect: q.Connect,
		Source: catalogSource{Datacenter: c.Datacenter, Node: q.Near, IP: q.IP},
		Agent:  catalogSource{Datacenter: c.Datacenter, Node: q.Agent, Segment: q.Segment},
	})
	if errors.Is(err, preparedquery.ErrNotFound) {
		return nil, volatileMeta, nil
	}
	found := reply.response()
	found.ByIP = len(found.Nodes) > 1 // the reply does not say whether the query sorts by the client's address
	return found, reply.asVolatile(), err
}

func searchDatacenter(ctx context.Context, c *call, s *preparedquery.Search) (*preparedquery.Response, error) {
	reply, err := invoke[preparedQueryExecuteReply](ctx, c, "PreparedQuery.ExecuteRemote",
		preparedQueryRemoteRequest{c.queryRequest, preparedquery.Query{Service: s.Service, DNS: s.DNS}, s.Limit, s.Service.Connect})
	return reply.response(), err
}

func (r *preparedQueryExecuteReply) response() *preparedquery.Response {
	return &preparedquery.Response{Service: r.Service, Nodes: convertRows(r.Nodes, fromQueryEntry), DNS: r.DNS, Datacenter: r.Datacenter,
		PeerName: r.PeerName, Failovers: r.Failovers, Filtered: r.ResultsFilteredByACLs, Sorted: true}
}
