package consulwire

import (
	"cmp"
	"context"

	"lictor/catalog/preparedquery"
	"lictor/internal/rpc"
)

var preparedQueryMethods = map[string]Method{
	"PreparedQuery.Apply":   writeMethod(preparedQueryApply),
	"PreparedQuery.Get":     readMethod(preparedQueryGet),
	"PreparedQuery.List":    readMethod(preparedQueryList),
	"PreparedQuery.Explain": readMethod(preparedQueryExplain),
	"PreparedQuery.Execute": readMethod(preparedQueryExecute),

	"PreparedQuery.ExecuteRemote": readMethod(preparedQueryExecuteRemote),
}

type PreparedQueryApplyRequest struct {
	Request
	Op    string
	Query preparedquery.Query
}

func preparedQueryApply(ctx context.Context, a *Adapter, args *PreparedQueryApplyRequest) (id string, err error) {
	switch args.Op {
	case "create":
		return preparedquery.CreateMethod.Call(ctx, a.Caller, args.header(), &preparedquery.Set{Query: args.Query})
	case "update":
		_, err = preparedquery.UpdateMethod.Call(ctx, a.Caller, args.header(), &preparedquery.Set{Query: args.Query})
	case "delete":
		_, err = preparedquery.DeleteMethod.Call(ctx, a.Caller, args.header(), &preparedquery.Delete{ID: args.Query.ID})
	default:
		err = rpc.Errorf(rpc.Invalid, "unknown prepared query operation %q", args.Op)
	}
	return args.Query.ID, err
}

type PreparedQueryGetRequest struct {
	QueryRequest
	QueryID string
}

type PreparedQueriesReply struct {
	Queries []*preparedquery.Query
	QueryMeta
}

func preparedQueryGet(ctx context.Context, a *Adapter, args *PreparedQueryGetRequest) (PreparedQueriesReply, error) {
	found, meta, err := query(ctx, a, &args.QueryRequest, preparedquery.GetQuery, preparedquery.Get{ID: args.QueryID})
	return PreparedQueriesReply{found.Rows, meta}, err
}

func preparedQueryList(ctx context.Context, a *Adapter, args *QueryRequest) (PreparedQueriesReply, error) {
	found, meta, err := query(ctx, a, args, preparedquery.ListQuery, preparedquery.List{})
	return PreparedQueriesReply{found.Rows, meta}, err
}

type PreparedQueryExecuteRequest struct {
	QueryRequest
	QueryIDOrName string
	Limit         int
	Connect       bool
	Source        CatalogSource
	Agent         CatalogSource
}

// resolvePreparedQuery runs Explain or Execute, neither of which blocks.
func resolvePreparedQuery[A comparable, R any](ctx context.Context, a *Adapter, r QueryRequest, q rpc.Query[A, *R], args A) (*R, QueryMeta, error) {
	r.MinQueryIndex = 0
	found, meta, err := query(ctx, a, &r, q, args)
	if err == nil && found == nil {
		err = preparedquery.ErrNotFound
	}
	return found, meta, err
}

type PreparedQueryExplainReply struct {
	Query *preparedquery.Query
	QueryMeta
}

func preparedQueryExplain(ctx context.Context, a *Adapter, args *PreparedQueryExecuteRequest) (PreparedQueryExplainReply, error) {
	found, meta, err := resolvePreparedQuery(ctx, a, args.QueryRequest, preparedquery.ExplainQuery,
		preparedquery.Explain{Name: args.QueryIDOrName, Segment: args.Agent.Segment})
	return PreparedQueryExplainReply{found, meta}, err
}

type PreparedQueryExecuteReply struct {
	Service    string
	Nodes      []HealthEntry
	DNS        preparedquery.DNS
	Datacenter string
	PeerName   string
	Failovers  int
	QueryMeta
}

func preparedQueryExecute(ctx context.Context, a *Adapter, args *PreparedQueryExecuteRequest) (PreparedQueryExecuteReply, error) {
	execute := preparedquery.Execute{Name: args.QueryIDOrName, Agent: args.Agent.Node, Segment: args.Agent.Segment, Connect: args.Connect}
	if !args.Source.DisableNode {
		execute.Near = args.Source.Node
	}
	found, meta, err := resolvePreparedQuery(ctx, a, args.QueryRequest, preparedquery.ExecuteQuery, execute)
	if err == nil && found.ByIP { // the address is left out at first, so that callers share a cached result
		execute.IP = args.Source.IP
		found, meta, err = resolvePreparedQuery(ctx, a, args.QueryRequest, preparedquery.ExecuteQuery, execute)
	}
	if err == nil && found.FailsOver && len(found.Nodes) == 0 {
		failover := &preparedquery.FailoverRequest{Execute: execute, Token: args.Token, Limit: args.Limit, ReadOptions: args.options().ReadOptions}
		found, err = preparedquery.FailoverMethod.Call(ctx, a.Caller, args.header(), failover)
		if err == nil && found == nil {
			err = preparedquery.ErrNotFound
		}
	}
	if err != nil {
		return PreparedQueryExecuteReply{}, err
	}
	meta.ResultsFilteredByACLs = found.Filtered && args.Token != ""
	nodes, err := convertInTurn(ctx, args.Token, found.Choose(args.Limit), ToHealthEntry)
	return PreparedQueryExecuteReply{found.Service, nodes, found.DNS, found.Datacenter, found.PeerName, found.Failovers, meta}, err
}

type PreparedQueryRemoteRequest struct {
	QueryRequest
	Query   preparedquery.Query // with its template rendered
	Limit   int
	Connect bool
}

// preparedQueryExecuteRemote serves another datacenter's failover.
func preparedQueryExecuteRemote(ctx context.Context, a *Adapter, args *PreparedQueryRemoteRequest) (PreparedQueryExecuteReply, error) {
	search := &preparedquery.Search{Service: args.Query.Service, DNS: args.Query.DNS, Limit: args.Limit, ReadOptions: args.options().ReadOptions}
	search.Service.Connect, search.Service.Failover = search.Service.Connect || args.Connect, preparedquery.Failover{}
	args.Token = cmp.Or(args.Query.Token, args.Token)
	found, err := preparedquery.SearchMethod.Call(ctx, a.Caller, args.header(), search)
	if err != nil {
		return PreparedQueryExecuteReply{}, err
	}
	meta := QueryMeta{Index: 1, KnownLeader: true, ResultsFilteredByACLs: found.Filtered && args.Token != ""}
	nodes, err := convertInTurn(ctx, args.Token, found.Nodes, ToHealthEntry)
	return PreparedQueryExecuteReply{found.Service, nodes, found.DNS, found.Datacenter, found.PeerName, 0, meta}, err
}
