package consulwire

import (
	"context"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// A client that was running during the cutover holds indexes from the Consul servers. The import keeps most of them. The
// functions here cover the results to which Lictor gives another index than Consul does.

func isLocal(v *view.Views, datacenter string) bool {
	return datacenter == "" || datacenter == v.Datacenter
}

// ContinueIndex keeps the index of an unchanged result from going back below the one that the client holds.
func ContinueIndex(v *view.Views, datacenter string, index, held uint64) uint64 {
	if held > index && isLocal(v, datacenter) && v.Log.DB().Read().PrecedesImport(held) {
		return held
	}
	return index
}

// SawNoInstances reports whether a client that holds this index got an empty list of a service's instances from Consul. Lictor
// gives that result the index of the whole catalog, which the new servers raise when they register.
func SawNoInstances(v *view.Views, datacenter, service string, held uint64) bool {
	return held > 0 && isLocal(v, datacenter) && catalog.AbsentBeforeImport(v.Log.DB().Read(), service, held)
}

// queryService is query for the instances of a service. A result that has been empty since before the cutover keeps its index.
func queryService[A comparable, T any](ctx context.Context, a *Adapter, r *CatalogServiceRequest, q rpc.Query[A, catalog.Listing[T]], args A) (catalog.Listing[T], QueryMeta, error) {
	if r.Connect || r.Ingress || r.PeerName != "" || !SawNoInstances(a.Views, r.Datacenter, r.ServiceName, r.MinQueryIndex) {
		return query(ctx, a, &r.QueryRequest, q, args)
	}
	request := r.QueryRequest
	request.MinQueryIndex = 0
	result, meta, err := query(ctx, a, &request, q, args)
	if err == nil && len(result.Rows) == 0 {
		request.MinQueryIndex = meta.Index
		result, meta, err = query(ctx, a, &request, q, args)
	}
	if len(result.Rows) == 0 {
		meta.Index = r.MinQueryIndex
	}
	return result, meta, err
}
