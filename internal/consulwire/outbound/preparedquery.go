package outbound

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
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
		found, _, err := readInMode(c, r.ReadOptions, func(c *call) (*preparedquery.Response, time.Duration, error) {
			found, meta, err := executePreparedQuery(ctx, c, &r.Execute)
			return found, meta.LastContact, err
		})
		return found, err
	}),
	forMethod(preparedquery.SearchMethod, searchDatacenter),
}

var preparedQueryReads = []namedTranslation{
	forQuery(preparedquery.ListQuery, func(ctx context.Context, c *call, _ *preparedquery.List) (catalog.Listing[*preparedquery.Query], wire.QueryMeta, error) {
		return readPreparedQueries(ctx, c, "PreparedQuery.List", "")
	}),
	forQuery(preparedquery.GetQuery, func(ctx context.Context, c *call, q *preparedquery.Get) (catalog.Listing[*preparedquery.Query], wire.QueryMeta, error) {
		return readPreparedQueries(ctx, c, "PreparedQuery.Get", q.ID)
	}),
	forQuery(preparedquery.ExplainQuery, explainPreparedQuery),
	forQuery(preparedquery.ExecuteQuery, executePreparedQuery),
}

func applyPreparedQuery(ctx context.Context, c *call, op string, q preparedquery.Query) (id string, err error) {
	targets := q.Service.Failover.Targets
	toPeer := slices.ContainsFunc(targets, func(t preparedquery.Target) bool { return t.Peer != "" })
	if err := cmp.Or(c.requirePeering(q.Service.Peer), c.requireVersion(toPeer, consulversion.FailoverToPeers),
		c.requireVersion(len(targets) > 0, consulversion.FailoverTargets)); err != nil {
		return "", err
	}
	return invoke[string](ctx, c, "PreparedQuery.Apply", wire.PreparedQueryApplyRequest{Request: c.Request, Op: op, Query: q})
}

func readPreparedQueries(ctx context.Context, c *call, method, id string) (catalog.Listing[*preparedquery.Query], wire.QueryMeta, error) {
	reply, err := invoke[wire.PreparedQueriesReply](ctx, c, method, wire.PreparedQueryGetRequest{QueryRequest: c.QueryRequest, QueryID: id})
	return listingOf(reply.Queries, unchanged, reply.QueryMeta), reply.QueryMeta, err
}

func explainPreparedQuery(ctx context.Context, c *call, q *preparedquery.Explain) (*preparedquery.Query, wire.QueryMeta, error) {
	reply, err := invoke[wire.PreparedQueryExplainReply](ctx, c, "PreparedQuery.Explain",
		wire.PreparedQueryExecuteRequest{QueryRequest: c.QueryRequest, QueryIDOrName: q.Name,
			Agent: wire.CatalogSource{Datacenter: c.Datacenter, Segment: q.Segment}})
	if errors.Is(err, preparedquery.ErrNotFound) {
		return nil, volatileMeta, nil
	}
	return reply.Query, asVolatile(reply.QueryMeta), err
}

// executePreparedQuery leaves the failover and the order to the server.
func executePreparedQuery(ctx context.Context, c *call, q *preparedquery.Execute) (*preparedquery.Response, wire.QueryMeta, error) {
	if q.Near == preparedquery.NearAgent {
		q.Near = q.Agent
	}
	reply, err := invoke[wire.PreparedQueryExecuteReply](ctx, c, "PreparedQuery.Execute", wire.PreparedQueryExecuteRequest{
		QueryRequest: c.QueryRequest, QueryIDOrName: q.Name, Connect: q.Connect,
		Source: wire.CatalogSource{Datacenter: c.Datacenter, Node: q.Near, IP: q.IP},
		Agent:  wire.CatalogSource{Datacenter: c.Datacenter, Node: q.Agent, Segment: q.Segment},
	})
	if errors.Is(err, preparedquery.ErrNotFound) {
		return nil, volatileMeta, nil
	}
	found := executeResponse(&reply)
	found.ByIP = len(found.Nodes) > 1 // the reply does not say whether the query sorts by the client's address
	return found, asVolatile(reply.QueryMeta), err
}

func searchDatacenter(ctx context.Context, c *call, s *preparedquery.Search) (*preparedquery.Response, error) {
	found, _, err := readInMode(c, s.ReadOptions, func(c *call) (*preparedquery.Response, time.Duration, error) {
		reply, err := invoke[wire.PreparedQueryExecuteReply](ctx, c, "PreparedQuery.ExecuteRemote",
			wire.PreparedQueryRemoteRequest{QueryRequest: c.QueryRequest, Query: preparedquery.Query{Service: s.Service, DNS: s.DNS}, Limit: s.Limit,
				Connect: s.Service.Connect})
		return executeResponse(&reply), reply.LastContact, err
	})
	return found, err
}

func executeResponse(r *wire.PreparedQueryExecuteReply) *preparedquery.Response {
	return &preparedquery.Response{Service: r.Service, Nodes: wire.ConvertRows(r.Nodes, fromQueryEntry), DNS: r.DNS, Datacenter: r.Datacenter,
		PeerName: r.PeerName, Failovers: r.Failovers, Filtered: r.ResultsFilteredByACLs, Sorted: true}
}
