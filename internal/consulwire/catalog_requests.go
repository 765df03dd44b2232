package consulwire

import (
	"cmp"
	"context"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// CatalogSource identifies the node by whose distance results are sorted.
type CatalogSource struct {
	Datacenter  string
	Node        string
	Segment     string
	IP          string `codec:"Ip"`
	DisableNode bool
}

// CatalogRequest holds the arguments that catalog and health reads share.
type CatalogRequest struct {
	QueryRequest
	NodeMetaFilters map[string]string
	PeerName        string
	Source          CatalogSource
}

func (r *CatalogRequest) nodeMeta() catalog.Pairs { return catalog.PairsOf(r.NodeMetaFilters) }

// near returns the node to sort by, or "". Coordinates of different datacenters are not comparable.
func (r *CatalogRequest) near(a *Adapter) string {
	if r.Source.DisableNode || r.Source.Datacenter != "" && r.Source.Datacenter != cmp.Or(r.Datacenter, a.Datacenter) {
		return ""
	}
	return r.Source.Node
}

type CatalogNodeRequest struct {
	CatalogRequest
	Node               string
	MergeCentralConfig bool
}

type CatalogServiceRequest struct {
	CatalogRequest
	ServiceName        string
	ServiceAddress     string
	ServiceTag         string // the older form of ServiceTags
	ServiceTags        []string
	TagFilter          bool
	Connect            bool
	Ingress            bool
	HealthFilterType   int
	MergeCentralConfig bool
	SamenessGroup      string
}

func (r *CatalogServiceRequest) tags() catalog.List {
	switch {
	case !r.TagFilter:
		return catalog.ListOf()
	case r.ServiceTag != "":
		return catalog.ListOf(r.ServiceTag)
	}
	return catalog.ListOf(r.ServiceTags...)
}

func (r *CatalogServiceRequest) validate() error {
	switch {
	case r.ServiceName == "":
		return rpc.Errorf(rpc.Invalid, "Must provide service name")
	case r.SamenessGroup != "":
		return rpc.Errorf(rpc.Invalid, "sameness groups are not supported in consul CE")
	}
	return nil
}

// catalogQuery is query, but returns the zero result for a peer, which exports no gateways or addresses. The query
// still runs, so that it checks the token and blocks.
func catalogQuery[A comparable, R any](ctx context.Context, a *Adapter, r *CatalogRequest, q rpc.Query[A, R], args A) (R, QueryMeta, error) {
	result, meta, err := query(ctx, a, &r.QueryRequest, q, args)
	if r.PeerName != "" {
		var none R
		result, meta.ResultsFilteredByACLs = none, false
	}
	return result, meta, err
}
